"""What Muster learns from a line of `accelerate launch`, against what that command gives its ranks."""

from __future__ import annotations

import gc
import json
import multiprocessing
import os
from pathlib import Path
from typing import Any

import pytest
import yaml
from accelerate.commands import launch
from muster._launchers.read_accelerate import Refusal, read

GPUS = {"distributed_type": "MULTI_GPU", "num_processes": 2, "mixed_precision": "bf16", "gpu_ids": "4,5"}
FSDP = {
    "distributed_type": "FSDP",
    "num_processes": 2,
    "fsdp_config": {"fsdp_version": 2, "fsdp_reshard_after_forward": True, "fsdp_auto_wrap_policy": "TRANSFORMER_BASED_WRAP"},
    "dynamo_config": {"dynamo_backend": "INDUCTOR"},
}
MACHINES = {"distributed_type": "MULTI_GPU", "num_processes": 8, "num_machines": 2, "main_process_ip": "first", "main_process_port": 7}
COMPARED = ("ACCELERATE_", "FSDP_", "KMP_", "OMP_", "CUDA_", "PARALLELISM_")


@pytest.fixture(autouse=True)
def in_a_folder_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launch, "default_config_file", "none")


def taken(config: dict[str, Any] | bytes, *flags: str, ranks: int = 0, name: str = "a.yaml") -> dict[str, Any]:
    Path(name).write_bytes(config if isinstance(config, bytes) else yaml.safe_dump(config).encode())
    return read(ranks, ["--config_file", name, *flags, "train.py", "--cpu"])


def compared(variables: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in variables.items() if name.startswith(COMPARED)}


@pytest.mark.parametrize(
    "config, flags",
    [(GPUS, []), (FSDP, ["--mixed_precision", "fp16", "--fsdp_offload_params", "true"]), ({"distributed_type": "NO", "use_cpu": True}, [])],
)
def test_ranks_get_what_accelerate_launch_gives_them(config: dict[str, Any], flags: list[str]) -> None:
    Path("train.py").write_text("import json, os\nwith open(f'{os.getpid()}.json', 'w') as file: json.dump(dict(os.environ), file)")
    answer = taken(config, *flags)
    args = launch.launch_command_parser().parse_args(["--config_file", "a.yaml", "--main_process_port", "0", *flags, "train.py"])
    real = multiprocessing.get_context("fork").Process(target=launch.launch_command, args=(args,))
    gc.collect()  # a fork lacks the threads of an earlier test's process group, and must not be the one to free it
    real.start()
    real.join()
    given = [compared(json.loads(file.read_text())) for file in Path().glob("*.json")]
    assert given == [compared({**os.environ, **answer["environment"]})] * int(answer["flags"]["--nproc-per-node"])
    assert all(name.startswith(COMPARED) for name in answer["environment"])
    assert (answer["script"], answer["arguments"]) == ("train.py", 1)


def test_machines_meet_at_the_main_process() -> None:
    flags = {"--nproc-per-node": "4", "--nnodes": "2", "--master-addr": "first", "--master-port": "7"}
    assert taken(MACHINES, "--machine_rank", "1", "--max_restarts", "5")["flags"] == {**flags, "--node-rank": "1", "--max-restarts": "5"}
    assert taken(MACHINES, "--rdzv_backend", "c10d")["flags"] == flags


def test_ranks_on_cpus_train_together_without_mpirun() -> None:
    answer = taken({"distributed_type": "MULTI_CPU", "num_processes": 3, "mpirun_config": {"mpirun_hostfile": "hosts"}})
    assert (answer["flags"], answer["environment"]["ACCELERATE_USE_CPU"]) == ({"--nproc-per-node": "3"}, "True")


def test_a_job_that_is_not_distributed_has_one_rank() -> None:
    answer = taken({"distributed_type": "NO", "num_processes": 2})
    assert answer["flags"] == {"--nproc-per-node": "1"}
    assert "ignored: num_processes=2" in answer["notes"][0]


def test_musters_flag_supplies_a_missing_number_of_ranks() -> None:
    assert taken({"distributed_type": "MULTI_GPU"}, ranks=3)["flags"] == {"--nproc-per-node": "3"}


@pytest.mark.parametrize("name, text", [("b.yaml", yaml.safe_dump(GPUS)), ("b.json", json.dumps(GPUS, indent="\t"))])
def test_files_of_windows_mean_the_same(name: str, text: str) -> None:
    assert taken(text.replace("\n", "\r\n").encode("utf-8-sig"), name=name) == taken(GPUS)


def test_words_that_yaml_reads_as_other_types() -> None:
    variables = taken(b"distributed_type: NO\nmixed_precision: no\ngpu_ids: 3\nnum_processes: '1'")["environment"]
    assert (variables["ACCELERATE_MIXED_PRECISION"], variables["CUDA_VISIBLE_DEVICES"]) == ("no", "3")


@pytest.mark.parametrize(
    "config, advice",
    [
        (b"", "has no distributed_type"),
        (b"distributed_type:", "has no distributed_type"),
        (b"a: [", "cannot parse"),
        ("distributed_type: NO".encode("utf-16"), "is not UTF-8 text"),
        pytest.param(b"a: " + b"[" * 20000, "nested too deeply", id="deep"),
        pytest.param(b"#" * 70000, "too large", id="large"),
        ({**GPUS, "num_proceses": 2}, "at a.yaml had unknown keys"),
        ({**GPUS, "num_processes": "auto"}, "expected=a whole number actual=auto"),
        ({**GPUS, "mixed_precision": "fp4"}, "Unknown mixed_precision"),
        ({**GPUS, "compute_environment": "AMAZON_SAGEMAKER"}, "only on LOCAL_MACHINE"),
        ({"distributed_type": "XLA", "num_processes": 8}, "does not replace Accelerate's tpu_launcher"),
        ({**MACHINES, "num_processes": 7}, "multiple of num_machines=2"),
        ({**MACHINES, "main_process_ip": None}, "set main_process_ip"),
        ({**MACHINES, "distributed_type": "DEEPSPEED"}, "set deepspeed_multinode_launcher to standard"),
    ],
)
def test_what_cannot_be_taken_is_refused(config: dict[str, Any] | bytes, advice: str) -> None:
    with pytest.raises(Refusal, match=advice):
        taken(config)


def test_an_unknown_version_of_accelerate_starts_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(launch, "simple_launcher")
    with pytest.raises(Refusal, match="does not know the launcher"):
        taken(GPUS)
