"""Keeps page faults out of the recovery of a large model on CPUs, where they take longer than the copies and the step.

glibc returns freed gradients and buckets to the kernel, and faults them in again 4 KiB at a time. So from a recovery on, the
heap is not trimmed, and it grows into address space that is marked for huge pages. A GPU's caching allocator needs no such help.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
from typing import Any

import torch

from .memory import advise_huge_pages, size_of
from .parts import DTensor

MODEL_BYTES_MIN = 32 << 20
RESERVED_MODELS = 6  # parameters, two moments, gradients, buckets, temporaries
WARM_STEPS = 2  # DDP rebuilds its buckets in its second step
HINT_FILE = "model-bytes"

# As in malloc.h, with glibc's default number of mappings and the highest threshold that it would choose.
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_MMAP_MAX = -1, -3, -4
MAPPINGS, MAPPED_BYTES_MIN = 65536, 32 << 20


class Heap:
    """The heap of one process, through all its groups.

    folder: shared by the ranks of this host; a replacement learns the model's size there before it builds the model"""

    def __init__(self, folder: str) -> None:
        self._hint = os.path.join(folder, HINT_FILE)
        self._libc = _glibc()
        self._model_bytes = 0
        self._steps_left = 0

    def note(self, parameters: list[torch.Tensor]) -> None:
        """These are trained."""
        own = [p._local_tensor if isinstance(p, DTensor) else p for p in parameters]
        self._model_bytes = sum(size_of(p) for p in own if p.device.type == "cpu")
        if self._model_bytes >= MODEL_BYTES_MIN:
            with contextlib.suppress(OSError), open(self._hint, "w", encoding="ascii") as file:
                file.write(str(self._model_bytes))

    def recovers(self) -> None:
        """Before the former gradients are freed, or a model is built."""
        size = self._model_bytes or self._hinted()
        if self._libc is None or size < MODEL_BYTES_MIN or self._steps_left == WARM_STEPS:
            return
        self._steps_left = WARM_STEPS
        self._libc.mallopt(M_TRIM_THRESHOLD, -1)
        self._libc.mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN)
        self._libc.mallopt(M_MMAP_MAX, 0)  # DDP's first bucket has the size of the model
        room = self._libc.malloc(RESERVED_MODELS * size)  # takes no memory until it is written
        if room:
            advise_huge_pages(room, RESERVED_MODELS * size)
            self._libc.free(room)

    def stepped(self) -> None:
        if self._steps_left:
            self._steps_left -= 1
            if not self._steps_left:
                self._libc.mallopt(M_MMAP_MAX, MAPPINGS)

    def _hinted(self) -> int:
        try:
            with open(self._hint, encoding="ascii") as file:
                return int(file.read())
        except (OSError, ValueError):
            return 0


def _glibc() -> Any:
    """None with another C library, and if the user has tuned the allocator."""
    libc = ctypes.CDLL(None)
    tuned = any(name.startswith("MALLOC_") and name != "MALLOC_ARENA_MAX" for name in os.environ)
    if tuned or "glibc.malloc" in os.environ.get("GLIBC_TUNABLES", "") or not hasattr(libc, "gnu_get_libc_version"):
        return None
    libc.malloc.argtypes, libc.malloc.restype = [ctypes.c_size_t], ctypes.c_void_p
    libc.free.argtypes, libc.free.restype = [ctypes.c_void_p], None
    return libc
