"""Notes when each step ends, and holds the rank at the step that the benchmark has named. Any other step costs one reading of the clock."""

from __future__ import annotations

import hashlib
import os
import socket
import threading
import time

import torch

_own = threading.local()  # a recovery restores globals, and this state belongs to the process


def is_last(step: int, model: torch.nn.Module) -> bool:
    """Call on all ranks after each update, counting from 1. Returns whether to stop training."""
    now = time.monotonic_ns()
    if not hasattr(_own, "link"):
        link = socket.socket(socket.AF_UNIX)
        link.connect(os.environ["BENCH_SOCKET"])
        _own.link, _own.ends, _own.hold_at = link.makefile("rw"), [], 0
    _own.ends += step, now
    if step < _own.hold_at:
        return False
    answer = _ask("steps", *_own.ends)
    _own.ends = []
    while answer in ("weights", "pin"):
        answer = _ask(answer, _digest(model) if answer == "weights" else _pin())
    if answer == "stop":
        return True
    _own.hold_at = int(answer)
    return False


def _ask(kind: str, *values: object) -> str:
    rank = os.environ.get("REPLICA_GROUP_ID") or torch.distributed.get_rank()  # under torchft, each replica is a job of one rank
    print(kind, rank, os.getpid(), *values, file=_own.link, flush=True)
    return _own.link.readline().strip()


def _pin() -> int:
    """Binds the training thread to the core that this rank has in every job."""
    cores = sorted(os.sched_getaffinity(0))
    core: int = cores[torch.distributed.get_rank() % len(cores)]
    os.sched_setaffinity(0, {core})
    return core


def _digest(model: torch.nn.Module) -> str:
    digest = hashlib.sha256()
    for parameter in model.parameters():
        own = parameter.to_local() if hasattr(parameter, "to_local") else parameter
        digest.update(own.detach().contiguous().numpy())
    return digest.hexdigest()
