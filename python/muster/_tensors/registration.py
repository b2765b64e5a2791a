"""Registers host memory with CUDA, so that a GPU can copy into it while it computes."""

from __future__ import annotations

import contextlib
import functools
import mmap
import os
import weakref

import torch

from . import captures


class Registration:
    """Lasts until this object is freed, and keeps the memory mapped for as long. Raises RuntimeError if CUDA refuses."""

    def __init__(self, memory: mmap.mmap) -> None:
        whole = torch.frombuffer(memory, dtype=torch.uint8)
        error = int(torch.cuda.cudart().cudaHostRegister(whole.data_ptr(), len(whole), 0))  # type: ignore[no-untyped-call]
        if error:
            _clear_error()
            raise RuntimeError(f"cudaHostRegister has failed with error {error}")
        captures.watch()
        weakref.finalize(self, captures.outside, functools.partial(_unregister, whole, os.getpid())).atexit = False


def _unregister(whole: torch.Tensor, process: int) -> None:
    if os.getpid() == process and int(torch.cuda.cudart().cudaHostUnregister(whole.data_ptr())):  # type: ignore[no-untyped-call]
        _clear_error()


def _clear_error() -> None:
    """CUDA keeps the error for the next kernel launch, which would otherwise be a launch by the script."""
    with contextlib.suppress(RuntimeError):
        torch.ones(1, device="cuda").add_(1)
