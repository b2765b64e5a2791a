"""What the scripts in this folder share. Each trains until it is stopped, and its argument says how it then ends.

flag: a handler of SIGTERM only takes note, and the loop saves with collectives and ends early
interrupt, none: there is no handler; `except KeyboardInterrupt` saves with collectives
"""

from __future__ import annotations

import atexit
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

STEPS = 100_000
heard: list[int] = []


def note(what: str) -> None:
    print(f"script: {what}", flush=True)


def is_asked() -> bool:
    time.sleep(0.02)
    count = torch.tensor(len(heard))
    dist.all_reduce(count)
    return bool(count)


def save() -> None:
    ranks = torch.ones(1)
    dist.all_reduce(ranks)
    note(f"saved by {int(ranks)} ranks")


class Net(torch.nn.Linear):
    def forward(self, x: torch.Tensor, labels: Any = None) -> Any:
        return {"loss": (super().forward(x) - x).square().mean()}


def run(train: Callable[[], None]) -> None:
    atexit.register(note, "atexit")
    if sys.argv[1] == "flag":
        signal.signal(signal.SIGTERM, lambda number, _: heard.append(number))
    try:
        train()
    except KeyboardInterrupt:
        save()
    finally:
        note("finally")
