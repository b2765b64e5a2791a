"""train.py LAYERS FOLDER SNAPSHOT_EVERY STEP_SECONDS in-place|from-memory: an FSDP2 model under AdamW, whose steps change every byte.

A step has no forward or backward pass, because GPUs would leave the host's cores to Muster. No step begins beyond the size of
FOLDER/until, so one transfer can be timed at a time. Each process writes what `StepLog` reads to a file of its own in FOLDER.
"""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path
from typing import Any

import muster
import torch
import torch.distributed as dist
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

WIDTH, STEPS = 2048, 1_000_000
LAYERS, FOLDER, SNAPSHOT_EVERY, STEP_SECONDS = int(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])


def sharded_model() -> torch.nn.Module:
    with torch.device("meta"):
        model = torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH, bias=False) for _ in range(LAYERS)))
    fully_shard(model, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    return model.to_empty(device="cpu")


@torch.no_grad()
def digest(optimizer: torch.optim.Optimizer) -> int:
    parameters = optimizer.param_groups[0]["params"]
    moments = [optimizer.state[parameter][name] for parameter in parameters for name in ("exp_avg", "exp_avg_sq")]
    return hash(tuple(int(tensor.to_local().view(torch.int64).sum()) for tensor in (*parameters, *moments)))


def note(kind: str, generation: int, step: int, began_ns: int, ended_ns: int, state: int) -> None:
    rank = dist.get_rank()
    with (FOLDER / f"{generation}-{rank}.steps").open("a") as file:
        print(kind, generation, rank, step, began_ns, ended_ns, state, file=file)


def set_up(is_new: bool) -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(dist.get_rank())
    model = sharded_model()
    if is_new:
        with torch.no_grad():
            for parameter in model.parameters():
                parameter.to_local().uniform_()  # type: ignore[attr-defined]
    dist.barrier()
    return model, torch.optim.AdamW(model.parameters(), fused=True)


def take_step(step: int, optimizer: torch.optim.Optimizer) -> int:
    """Returns the digest of the state if a snapshot follows."""
    while step >= (FOLDER / "until").stat().st_size:  # Muster would take a file that is read for an input that has changed
        time.sleep(0.05)
    due, parameters = time.monotonic() + STEP_SECONDS, optimizer.param_groups[0]["params"]
    gradient: Any = torch.empty_like(parameters[0])
    gradient.to_local().uniform_()
    for parameter in parameters:
        parameter.grad = gradient
    optimizer.step()
    optimizer.zero_grad()
    state = digest(optimizer) if (step + 1) % SNAPSHOT_EVERY == 0 else 0
    time.sleep(max(0, due - time.monotonic()))
    dist.barrier()  # a rank that is ahead must not count its wait as a part of the snapshot
    return state


def in_place(run: Any) -> None:
    model, optimizer = set_up(run.step == 0)
    began_ns = time.time_ns()
    run.restore(model=model, optimizer=optimizer)
    first, state = run.step, 0
    if first:
        note("RESTORE", run.generation, first, began_ns, time.time_ns(), digest(optimizer))
    for step in run.steps(STEPS):
        if step > first:
            note("COMMIT", run.generation, step, began_ns, time.time_ns(), state)
        state = take_step(step, optimizer)
        began_ns = time.time_ns()


def from_memory() -> None:
    """The loop's variables return with the snapshot, so only the environment shows whether this process is new."""
    dist.init_process_group("gloo")
    _model, optimizer = set_up(is_new=True)
    began_ns, state = time.time_ns(), 0
    for step in muster.resumable(range(STEPS)):
        generation = int(os.environ["MUSTER_GENERATION"])
        if os.environ.get("HAS_STEPPED"):
            note("COMMIT", generation, step, began_ns, time.time_ns(), state)
        elif step:
            note("RESTORE", generation, step, began_ns, time.time_ns(), digest(optimizer))
        os.environ["HAS_STEPPED"] = "1"
        state = take_step(step, optimizer)
        began_ns = time.time_ns()


if __name__ == "__main__":
    if sys.argv[5] == "in-place":
        muster.elastic(in_place, sharded=True)
    else:
        from_memory()
