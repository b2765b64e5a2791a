"""Makes a rank's snapshot buffers ready while it trains. Allocating, mapping and registering them takes about a second per GB."""

from __future__ import annotations

import atexit
import contextlib
import threading
from collections.abc import Callable, Iterable
from typing import Any

import torch

from .._tensors import captures
from .buffers import Buffers
from .estimate import STEPS

TABLE_BYTES_PER_TENSOR = 256  # for the tensor's name and shape
BYTES_PER_CHECKSUM_BYTE = 1 << 14
POLL_SECONDS = 0.05


def is_time(since: int, until: int, on_gpu: bool) -> bool:
    """since, until: steps of this training so far, and to its first snapshot

    On CPUs the work takes cores from the steps, so it waits until half of the interval has passed. A short run is spared the work."""
    return on_gpu or (since > STEPS and until <= since)


def buffer_bytes(sizes: Iterable[int]) -> int:
    """Returns the buffer size for a snapshot with tensors of these sizes."""
    return sum(size + size // BYTES_PER_CHECKSUM_BYTE + TABLE_BYTES_PER_TENSOR for size in sizes)


class Preparation:
    """An error here is ignored; the first snapshot tries again and reports the error."""

    def __init__(self, buffers: Buffers) -> None:
        self._buffers = buffers
        self._thread: threading.Thread | None = None

    def begin(self, ask: Callable[[], Any], gpu: torch.device | None) -> None:
        """ask: returns the future of the agent's answer
        gpu: the GPU that will copy into the buffers"""
        if self._thread and self._thread.is_alive():
            return
        self._thread = threading.Thread(target=self._map, args=(ask(), gpu), daemon=True, name="muster-buffers")
        atexit.register(self._thread.join)  # the interpreter must not end within a call of CUDA
        if gpu is None:
            self._thread.start()
        else:
            captures.start(self._thread)

    def _map(self, answer: Any, gpu: torch.device | None) -> None:
        with contextlib.suppress(OSError, RuntimeError, ValueError):
            prepared = answer.result()
            for offset, size in zip(prepared["offsets"], prepared["sizes"]):
                buffer = self._buffers.map(prepared["file"], offset, size)[0]
                if gpu is not None:
                    with torch.cuda.device(gpu):  # a new thread would make a context on the first GPU
                        buffer.register()

    def wait(self, gives_up: Callable[[], bool] = lambda: False) -> bool:
        """Called before the buffers are used. Returns False if `gives_up` has ended the wait."""
        while self._thread and self._thread.is_alive():
            if gives_up():
                return False
            self._thread.join(POLL_SECONDS)
        return True
