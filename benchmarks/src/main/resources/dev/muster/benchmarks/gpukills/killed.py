"""Trains a tiny model on GPUs, and kills its own ranks as the file `plan` in the folder KILLS_FOLDER specifies.

The plan has a line with the layout and the number of steps, then a line for each kill: moment, rank, step, and how far
into that moment as a fraction of its last duration. A victim leaves its process id in `kill-N`. After training, each rank
leaves a digest of its parameters in `parameters-RANK`.
"""

from __future__ import annotations

import ctypes
import hashlib
import os
import signal
import struct
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import muster
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.distributed.tensor import DTensor
from torch.distributed.tensor.parallel import ColwiseParallel, RowwiseParallel, parallelize_module

FOLDER = Path(os.environ["KILLS_FOLDER"])
HEAD, *KILLS = (line.split() for line in (FOLDER / "plan").read_text().splitlines())
LAYOUT, STEPS = HEAD[0], int(HEAD[1])
WIDTH = 32
SECONDS = struct.Struct("d")


def kill_in(seconds: float) -> None:
    """By a timer of the kernel, which does not wait for the interpreter's lock as a thread would."""
    timers, timer = ctypes.CDLL("librt.so.1"), ctypes.c_void_p()
    event = struct.pack("Pii48x", 0, signal.SIGKILL, 0)  # struct sigevent
    expiry = struct.pack("4l", 0, 0, *divmod(int(seconds * 1e9) + 1, 10**9))  # struct itimerspec
    if timers.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(timer)) or timers.timer_settime(timer, 0, expiry, None):
        raise OSError("cannot set a timer")


class Moment:
    """A part of training that is timed, and in which this rank may be the next victim. It then dies before the part ends."""

    next_kill = 0  # counted once in each generation, so that a kill follows the recovery from the one before

    def __init__(self, name: str) -> None:
        self._name = name
        self._took = os.open(FOLDER / f"took-{name}", os.O_CREAT | os.O_RDWR)  # shared, since a new rank has not timed it yet
        self._began: float | None = None
        self._doomed = False

    def begin(self, rank: int, step: int = STEPS) -> None:
        number = Moment.next_kill
        name, victim, first_step, fraction = KILLS[number] if number < len(KILLS) else ("", "-1", "0", "0")
        if (name, int(victim)) == (self._name, rank) and step >= int(first_step) and not self._doomed:
            self._doomed = True
            (FOLDER / f"kill-{number}").write_text(str(os.getpid()))
            (seconds,) = SECONDS.unpack(os.pread(self._took, SECONDS.size, 0).ljust(SECONDS.size, b"\0"))
            kill_in(float(fraction) * seconds)
        self._began = time.monotonic()

    def end(self, complete: bool = True) -> None:
        if self._doomed:
            os.kill(os.getpid(), signal.SIGKILL)
        if complete and self._began is not None:
            os.pwrite(self._took, SECONDS.pack(time.monotonic() - self._began), 0)
        self._began = None


MOMENTS = [Moment(name) for name in ("set-up", "restore", "backward", "update", "snapshot", "last-step")]
SET_UP, RESTORE, BACKWARD, UPDATE, SNAPSHOT, LAST_STEP = MOMENTS
digests: dict[int, str] = {}  # by rank; only that of the last group


def beginning_set_up(plain: Callable[..., None]) -> Callable[..., None]:
    def init_process_group(*arguments: Any, **named: Any) -> None:
        if arguments[0] == "nccl":  # not the warm-up of a spare
            Moment.next_kill = len(list(FOLDER.glob("kill-*")))
            SET_UP.begin(named["rank"])
        plain(*arguments, **named)

    return init_process_group


def laid_out(run: muster.Run) -> nn.Module:
    torch.manual_seed(7)
    model = nn.Sequential(nn.Linear(WIDTH, 2 * WIDTH), nn.ReLU(), nn.Linear(2 * WIDTH, WIDTH)).to(run.device)
    if LAYOUT == "tp":
        parallelize_module(model, init_device_mesh("cuda", (run.world_size,)), {"0": ColwiseParallel(), "2": RowwiseParallel()})
    elif LAYOUT != "ddp":
        axes = {"replicate": 2, "shard": run.world_size // 2} if LAYOUT == "hsdp" else {"shard": run.world_size}
        mesh = init_device_mesh("cuda", tuple(axes.values()), mesh_dim_names=tuple(axes))
        for layer in (model[0], model[2], model):
            fully_shard(layer, mesh=mesh)
    return model


def batch(run: muster.Run, step: int) -> torch.Tensor:
    replica = 0 if LAYOUT == "tp" else run.rank
    return torch.randn(4, WIDTH, generator=torch.Generator().manual_seed(100 * step + replica)).to(run.device)


def digest(model: nn.Module) -> str:
    own = [(p.to_local() if isinstance(p, DTensor) else p).detach().cpu() for p in model.parameters()]
    return hashlib.sha256(b"".join(tensor.numpy().tobytes() for tensor in own)).hexdigest()


def train_in_moments(run: muster.Run) -> None:
    parallel = model = laid_out(run)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
    SET_UP.end()
    RESTORE.begin(run.rank)
    run.restore(model=model, optimizer=optimizer)
    if LAYOUT == "ddp":
        parallel = nn.parallel.DistributedDataParallel(model)
    RESTORE.end()
    for step in run.steps(STEPS):
        SNAPSHOT.end()
        LAST_STEP.end()  # every step is timed for it
        LAST_STEP.begin(run.rank, step)
        optimizer.zero_grad()
        x = batch(run, step)
        loss = (parallel(x) - x).square().mean()
        BACKWARD.begin(run.rank, step)
        loss.backward()
        BACKWARD.end()
        UPDATE.begin(run.rank, step)
        optimizer.step()
        UPDATE.end()
        SNAPSHOT.begin(run.rank, step)
    digests.clear()
    digests[run.rank] = digest(model)


def train(run: muster.Run) -> None:
    assert run.device.type == "cuda" and dist.get_backend() == "nccl"
    try:
        train_in_moments(run)
    finally:
        for moment in MOMENTS:
            moment.end(complete=False)


if __name__ == "__main__":
    dist.init_process_group = beginning_set_up(dist.init_process_group)
    muster.elastic(train, sharded=LAYOUT != "ddp")
    for rank, text in digests.items():
        (FOLDER / f"parameters-{rank}").write_text(text)
