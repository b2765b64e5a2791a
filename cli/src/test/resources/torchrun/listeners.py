"""Prints what each rank listens on, and whether a token of the run reached its process.

With the name of a file that does not exist yet, rank 0 creates it and dies in step 2.
"""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

import muster
import torch


def listening() -> Iterator[str]:
    for name in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/self/fd/{name}").startswith("socket:"):
                with socket.socket(fileno=os.dup(int(name))) as own:
                    if own.family != socket.AF_UNIX and own.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                        yield own.getsockname()[0]


def train(run: muster.Run) -> None:
    model = torch.nn.Linear(2, 2)
    run.restore(model=model)
    token = b"mu1." in Path("/proc/self/environ").read_bytes() or "mu1." in str(os.environ)
    print(f"listens on {sorted(set(listening()))}, token {token}", flush=True)
    for step in run.steps(4):
        if len(sys.argv) > 1 and (run.rank, step) == (0, 2) and not os.path.exists(sys.argv[1]):
            Path(sys.argv[1]).touch()
            os.kill(os.getpid(), signal.SIGKILL)
        torch.distributed.barrier()


if __name__ == "__main__":
    muster.elastic(train)
