"""Trainer with ZeRO-2 and 103 million parameters, which times the pause between two steps.

With any argument it saves after its first step. With DLROVER_FOLDER BYTES,BYTES it also times, after training, Trainer's save, a
memory copy of BYTES bytes on each rank, and DLRover's Flash Checkpoint.
"""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import shutil
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import hugging_face
import probe
import setups
import task
import torch
import torch.distributed as dist
from transformers import Trainer, TrainerCallback, TrainingArguments

SAVES, COMPARES = len(sys.argv) > 1, len(sys.argv) > 2
_pause = threading.local()  # a resume restores other variables
_pause.began = None


def together() -> float:
    dist.barrier()
    return time.perf_counter()


class Pauses(TrainerCallback):
    """All that happens between two steps counts as the snapshot, also the fetch of the next batch."""

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        probe.step(state.global_step, model)
        control.should_save = SAVES and state.global_step == 1
        _pause.began = together()

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        ended = together()
        size = probe.snapshot_bytes()
        least = torch.tensor(size)
        dist.all_reduce(least, dist.ReduceOp.MIN)
        if least and _pause.began:
            probe.record(f"bytes{dist.get_rank()}", value=size)
            if dist.get_rank() == 0:
                probe.record("snapshot", value=ended - _pause.began)
        dist.barrier()
        probe.begin()


def measure(name: str, action: Callable[[int], object], cold: int, warm: int) -> None:
    for number in range(1, cold + warm + 1):
        began = together()
        action(number)
        seconds = together() - began
        if number > cold and dist.get_rank() == 0:
            probe.record(name, value=seconds)


def measure_stock() -> None:
    trainer.args.output_dir = f"/dev/shm/muster-bench-{os.getppid()}"
    try:
        measure("stock", lambda _: trainer._save_checkpoint(trainer.model_wrapped, None), 0, 3)
    finally:
        shutil.rmtree(trainer.args.output_dir, ignore_errors=True)


def measure_copy(size: int) -> None:
    source, target = torch.ones(2, size, dtype=torch.uint8)
    measure("copy", lambda _: ctypes.memmove(target.data_ptr(), source.data_ptr(), size), 2, 5)


def measure_dlrover(packages: str) -> None:
    """DLRover's FlashCkptTrainer needs transformers 4, so this saves only the engine, which is a little less."""
    sys.path.append(packages)
    multiprocessing.set_start_method("fork", force=True)  # from Python 3.14 on, DLRover's saver would run this script again
    os.environ["TORCHELASTIC_RUN_ID"] = f"bench{os.getppid()}"  # DLRover names sockets and memory after this id
    from dlrover.trainer.torch.flash_checkpoint.deepspeed import DeepSpeedCheckpointer, StorageType

    folder = os.path.abspath("flash")
    checkpointer = DeepSpeedCheckpointer(trainer.model_wrapped, folder)
    engine, collect = checkpointer._async_save_engine, checkpointer._ckpt_agent.save
    checkpointer._ckpt_agent.save = lambda state, path, **_: collect(state, path)  # DLRover refuses a keyword of current DeepSpeed

    def save(step: int) -> None:
        checkpointer.save_checkpoint(folder, step, storage_type=StorageType.MEMORY)
        assert engine._cached_step == step, "DLRover has skipped the save"

    try:
        measure("dlrover", save, 2, 5)
    finally:
        if engine._shm_handler.shared_memory:
            engine._shm_handler.shared_memory.unlink()
        if engine.saver_proc:
            engine.saver_proc.kill()  # at SIGTERM the saver would write the state to storage
            shutil.rmtree(f"/tmp/ckpt_sock/{os.environ['TORCHELASTIC_RUN_ID']}", ignore_errors=True)


model = hugging_face.llama(hidden_size=1024, intermediate_size=2816, num_hidden_layers=8)
data = [{"input_ids": row[:8], "labels": row[:8]} for row in task.rows(64, 1)]
options = {"per_device_train_batch_size": 2, "gradient_accumulation_steps": 1, "save_strategy": "no", "logging_strategy": "no"}
trainer = Trainer(model, TrainingArguments(**{**setups.arguments("zero2"), **options}), train_dataset=data, callbacks=[Pauses()])
trainer.train(resume_from_checkpoint=os.path.exists("out/checkpoint-1"))
if COMPARES:
    measure_stock()
    measure_copy(int(sys.argv[2].split(",")[dist.get_rank()]))
    measure_dlrover(sys.argv[1])
