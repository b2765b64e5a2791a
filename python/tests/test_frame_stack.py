"""Muster's frames lie below the script's, and must not make its calls cost page faults."""

import sys

import muster
import torch.distributed as dist
from call_faults import assert_calls_do_not_fault
from muster._launch.__main__ import main
from processes import ranks


def test_calls_at_any_depth_of_an_unchanged_script_do_not_fault(tmp_path):
    (tmp_path / "train.py").write_text("import call_faults, os; call_faults.assert_calls_do_not_fault(); os.remove(__file__)")

    def work(_):
        sys.argv[1:] = [str(tmp_path / "train.py")]
        main()

    assert ranks(1, work) == [0]
    assert not (tmp_path / "train.py").exists()


def test_calls_at_any_depth_of_a_training_function_do_not_fault():
    def work(_):
        dist.destroy_process_group()
        muster.elastic(lambda run: assert_calls_do_not_fault(), "gloo")

    assert ranks(1, work) == [0]
