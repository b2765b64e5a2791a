"""What a survivor shows after several groups, and whose time a wait for another rank is."""

import sys

import torch.distributed as dist
from muster._groups import rank_prefix
from muster._overhead.budget import CHECKS, TRAINING, Budget


def test_a_long_wait_for_another_rank_is_no_check():
    now = [0]
    budget = Budget(lambda: now[0])
    budget.step_ns = 300
    budget.switch(CHECKS)
    for wait_ns in (5, 60_000):
        with budget.awaiting_peers():
            now[0] += wait_ns
    assert (budget.spent_ns[CHECKS], budget.spent_ns[TRAINING]) == (10, 59_995)


def test_a_traceback_names_its_rank_once_after_several_groups(monkeypatch, capsys):
    monkeypatch.setattr(sys, "excepthook", sys.__excepthook__)
    for size in (1, 1, 1):
        if dist.is_initialized():
            dist.destroy_process_group()
        with rank_prefix.once():
            dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=size)
    try:
        sys.excepthook(ValueError, ValueError("bad batch"), None)
    finally:
        dist.destroy_process_group()
    assert capsys.readouterr().err.replace("[rank0]: ", "", 1).strip() == "ValueError: bad batch"
