"""Groups of processes for a test."""

from __future__ import annotations

import contextlib
import gc
import os
import tempfile
import time
import traceback
from typing import TYPE_CHECKING

import torch
import torch.distributed as dist

if TYPE_CHECKING:
    from collections.abc import Callable

LOOKS = 50


def ranks(size: int, work: Callable[[int], None]) -> list[int]:
    """Runs it in as many processes, which have a group; exit codes."""
    gc.collect()  # a child that collects a group of an earlier test waits for ever for threads that it lacks
    with tempfile.TemporaryDirectory() as folder:
        children = []
        for rank in range(size):
            child = os.fork()
            if child == 0:
                code = 1
                try:
                    torch.set_num_threads(1)  # a fork lacks the OpenMP threads of earlier tests, and would wait for them
                    store = dist.FileStore(os.path.join(folder, "store"), size)
                    dist.init_process_group("gloo", store=store, rank=rank, world_size=size)
                    work(rank)
                    code = 0
                except BaseException:  # noqa: BLE001 - it is told below
                    traceback.print_exc()
                os._exit(code)
            children.append(child)
        return [os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) for child in children]


def await_state(process: int, states: str) -> None:
    """Until its main thread is in one of these, as /proc has them, and stays there for a while; or has ended."""
    looks = 0
    with contextlib.suppress(FileNotFoundError):
        while looks < LOOKS:
            with open(f"/proc/{process}/stat", encoding="utf-8") as file:
                looks = looks + 1 if file.read().rpartition(")")[2].split()[0] in states else 0
            time.sleep(0.002)
