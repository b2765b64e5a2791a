"""DDP and AdamW on a stack of Linear(2048, 2048), which each attempt builds again. Logs as steps.py does.

sized.py torchrun LAYERS FOLDER: saves every 10 steps, and resumes from there
sized.py elastic LAYERS FOLDER: recovers in place
sized.py copy LAYERS: prints the bytes of the state, and the seconds of one copy into used and into fresh memory
"""

from __future__ import annotations

import itertools
import os
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

WIDTH = 2048
BATCH = 16
SAVE_EVERY = 10


def build() -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    model = torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH) for _ in range(int(sys.argv[2]))))
    return model, torch.optim.AdamW(model.parameters(), lr=1e-5)


def trained(model: torch.nn.Module, optimizer: torch.optim.Optimizer, steps: Iterable[int], name: str) -> Iterator[int]:
    """Yields the number of finished steps after each."""
    parallel = DistributedDataParallel(model)
    with open(Path(sys.argv[3], f"{name}.log"), "x", buffering=1) as log:
        log.write(f"{os.getpid()}\n")
        for step in steps:
            optimizer.zero_grad(set_to_none=True)
            x = torch.randn(BATCH, WIDTH)
            (parallel(x) - x).square().mean().backward()
            optimizer.step()
            log.write(f"{step + 1} {time.monotonic_ns()}\n")
            yield step + 1


def under_torchrun() -> None:
    dist.init_process_group("gloo")
    model, optimizer = build()
    path, first = Path(sys.argv[3]).with_name("checkpoint.pt"), 0
    if path.exists():
        saved = torch.load(path)
        model.load_state_dict(saved.pop("model"))
        optimizer.load_state_dict(saved.pop("optimizer"))
        first = saved["step"]
    for done in trained(model, optimizer, itertools.count(first), f"{os.environ['TORCHELASTIC_RESTART_COUNT']}-{dist.get_rank()}"):
        if done % SAVE_EVERY == 0 and dist.get_rank() == 0:
            torch.save({"model": model.state_dict(), "optimizer": optimizer.state_dict(), "step": done}, path.with_suffix(".new"))
            path.with_suffix(".new").replace(path)


def train(run: Any) -> None:
    model, optimizer = build()
    run.restore(model=model, optimizer=optimizer)
    for _ in trained(model, optimizer, run.steps(), f"{run.generation}-{run.rank}"):
        pass


def copy() -> None:
    state = [torch.ones(WIDTH + 1, WIDTH) for _ in range(3 * int(sys.argv[2]))]  # parameters, and AdamW's two moments
    began = time.monotonic()
    copies = [tensor.clone() for tensor in state]
    fresh = time.monotonic()
    for target, tensor in zip(copies, state):
        target.copy_(tensor)
    print(sum(4 * tensor.numel() for tensor in state), time.monotonic() - fresh, fresh - began)


if __name__ == "__main__":
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)  # or steps slow down as the gradients of a deep stack vanish
    if sys.argv[1] == "elastic":
        import muster

        muster.elastic(train)
    else:
        {"torchrun": under_torchrun, "copy": copy}[sys.argv[1]]()
