"""A flag that any rank of a host sets before it aborts NCCL, and that the host's GPUs read in the order of their streams."""

from __future__ import annotations

import contextlib
import mmap
import os

import torch

from .._tensors.registration import Registration


class AbortFlag:
    """The abort flag of one generation. Its file exists only once a GPU has needed it."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._memory: mmap.mmap | None = None
        self._registration: Registration | None = None
        self._flag: torch.Tensor | None = None
        self.was_opened = False

    def open(self) -> None:
        """Without room for the file, or if CUDA refuses its memory, `on_gpu` returns None."""
        self.was_opened = True
        with contextlib.suppress(OSError, RuntimeError), open(self._path, "a+b") as file:
            os.posix_fallocate(file.fileno(), 0, mmap.PAGESIZE)
            self._memory = mmap.mmap(file.fileno(), mmap.PAGESIZE)
            self._registration = Registration(self._memory)
            self._flag = torch.frombuffer(self._memory, dtype=torch.bool, count=1)[0]

    def set(self) -> None:
        """From any thread."""
        if self._memory is not None:
            self._memory[0] = 1
        with contextlib.suppress(OSError), open(self._path, "r+b") as file:
            file.write(b"\1")

    def on_gpu(self) -> torch.Tensor | None:
        """The value that the flag will have when the work on the current stream has finished."""
        return None if self._flag is None else self._flag.to("cuda", non_blocking=True)

    def close(self) -> None:
        """On the step thread: any other would create a context on the first GPU to end the registration."""
        self._flag = self._registration = None
