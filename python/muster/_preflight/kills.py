"""The script in which `muster check --self-test` kills rank 1 at each recovery level: `kills.py LEVEL`.

It fails unless each rank ends with the weights of an undisturbed training. Each rank logs its steps to `steps-RANK.log`, with the
time and its process, so that each node can judge its own ranks.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import muster
from muster import resumable
from muster._preflight import trial

FOLDER = Path.cwd()
KILLED_AT, SAVED_EVERY = 13, 5


def make_step(step: int, model: Any, optimizer: torch.optim.Optimizer, device: torch.device) -> None:
    rank, killed = dist.get_rank(), FOLDER / "killed"
    time.sleep(trial.STEP_SECONDS)
    if (rank, step) == (1, KILLED_AT) and not killed.exists():
        killed.touch()
        time.sleep(trial.STEP_SECONDS)  # the other ranks wait in a collective by then
        os.kill(os.getpid(), signal.SIGKILL)
    trial.update(model, optimizer, trial.batch(step, dist.get_world_size(), device)[rank])
    with open(FOLDER / f"steps-{rank}.log", "a") as log:
        print(step, time.time_ns() // 1_000_000, os.getpid(), file=log)


def in_place(run: muster.Run) -> None:
    model, optimizer = trial.create(run.device)
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for step in run.steps(trial.STEPS):
        make_step(step, parallel, optimizer, run.device)
    trial.compare(model, run.rank, run.world_size, run.device)


def rollback(run: muster.Run) -> None:
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    mesh = init_device_mesh(run.device.type, (run.world_size,))
    model, optimizer = trial.create(run.device, lambda whole: fully_shard(whole, mesh=mesh))
    run.restore(model=model, optimizer=optimizer)
    for step in run.steps(trial.STEPS):
        make_step(step, model, optimizer, run.device)
    trial.compare(model, run.rank, run.world_size, run.device)


def joined() -> torch.device:
    if not torch.cuda.is_available():
        dist.init_process_group("gloo")
        return torch.device("cpu")
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    dist.init_process_group("nccl")
    return torch.device("cuda", torch.cuda.current_device())


def from_memory() -> None:
    device = joined()
    model, optimizer = trial.create(device)
    parallel = DistributedDataParallel(model)
    for step in resumable(range(trial.STEPS)):
        make_step(step, parallel, optimizer, device)
    trial.compare(model, dist.get_rank(), dist.get_world_size(), device)
    dist.destroy_process_group()


def own_checkpoint() -> None:
    device, first, saved = joined(), 0, FOLDER / "own.pt"
    model, optimizer = trial.create(device)
    if saved.exists():
        first, weights, moments = torch.load(saved, map_location="cpu")
        model.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    parallel = DistributedDataParallel(model)
    for step in range(first, trial.STEPS):
        make_step(step, parallel, optimizer, device)
        if (step + 1) % SAVED_EVERY == 0 and os.environ["LOCAL_RANK"] == "0":
            torch.save((step + 1, model.state_dict(), optimizer.state_dict()), saved.with_suffix(".new"))
            saved.with_suffix(".new").replace(saved)
    trial.compare(model, dist.get_rank(), dist.get_world_size(), device)
    dist.destroy_process_group()


def main(level: str) -> None:
    if level == "in-place":
        muster.elastic(in_place)
    elif level == "rollback":
        muster.elastic(rollback, sharded=True)
    elif level == "from-memory":
        from_memory()
    else:
        own_checkpoint()


if __name__ == "__main__":
    main(sys.argv[1])
