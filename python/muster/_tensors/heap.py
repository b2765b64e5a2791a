"""Keeps page faults out of the steps of a model on CPUs, and out of the recovery of a large model.

glibc returns freed gradients and buckets to the kernel, and faults them in again 4 KiB at a time. So the heap is not trimmed, and
in a recovery it grows into address space that is marked for huge pages. A GPU's caching allocator needs no such help.
A spare faults its heap in while it waits, up to a third of the available memory. It marks these pages as free: like a
file's cache they count as available, and the kernel takes them back when anything else needs them.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
from collections.abc import Callable, Iterator
from typing import Any

import torch

from .host_memory import available_bytes
from .memory import HUGE_PAGE_BYTES, advise_huge_pages, size_of
from .parts import stored

MODEL_BYTES_MIN = 32 << 20
RESERVED_MODELS = 6  # parameters, two moments, gradients, buckets, temporaries
WARM_STEPS = 2  # DDP rebuilds its buckets in its second step
HINT_FILE = "model-bytes"
TRAINING_FILE = "model-trains"  # absent during a recovery, which a spare's page faults would slow down
LOOK_SECONDS = 0.5
PIECE_BYTES = 16 << 20  # that a spare faults in before it looks for a command again
PREPARED_MODELS = 5  # the reserve without temporaries
AVAILABLE_SHARE_MAX = 1 / 3  # that a spare takes; the spare's heap displaces cached files

# As in malloc.h, with glibc's default number of mappings and the highest threshold that it would choose.
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_MMAP_MAX = -1, -3, -4
MAPPINGS, MAPPED_BYTES_MIN = 65536, 32 << 20
MADV_FREE, MADV_POPULATE_WRITE = 8, 23


class Heap:
    """The heap of one process, through all its groups.

    folder: shared by the ranks of this host; a replacement learns the model's size there before it builds the model"""

    def __init__(self, folder: str) -> None:
        self._hint = os.path.join(folder, HINT_FILE)
        self._training = os.path.join(folder, TRAINING_FILE)
        self._libc = _glibc()
        self._model_bytes = 0
        self._steps = 0  # in this group
        self._keeps = False  # large blocks come from the heap

    def note(self, parameters: list[torch.Tensor]) -> None:
        """Notes the size of the trained parameters."""
        self._model_bytes = sum(size_of(p) for p in map(stored, parameters) if p.device.type == "cpu")
        if self._model_bytes >= MODEL_BYTES_MIN and self._libc:
            self._stop_trimming()
        elif self._model_bytes and self._libc:
            self._stop_trimming(RESERVED_MODELS * MODEL_BYTES_MIN)

    def _stop_trimming(self, below_bytes: int = -1) -> None:
        self._libc.mallopt(M_TRIM_THRESHOLD, below_bytes)
        self._libc.mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN)

    def prepare(self, is_wanted: Callable[[float], bool]) -> None:
        """Faults the heap in, in a new process. Returns when the process is wanted, or has nothing more to do.

        is_wanted: waits for so many seconds at most"""
        while not os.path.exists(self._training):
            if is_wanted(LOOK_SECONDS):
                return
        model_bytes = self._hinted()
        if not model_bytes or is_wanted(LOOK_SECONDS):
            return
        size = min(PREPARED_MODELS * model_bytes, int(AVAILABLE_SHARE_MAX * (available_bytes() or 0)))
        if size < model_bytes:
            return
        with self._reserved(RESERVED_MODELS * model_bytes) as room:
            for piece in range(room + -room % HUGE_PAGE_BYTES, room + size, PIECE_BYTES) if room else ():
                if is_wanted(0):
                    return
                pages = ctypes.c_void_p(piece), ctypes.c_size_t(PIECE_BYTES)
                if self._libc.madvise(*pages, MADV_POPULATE_WRITE):  # before Linux 5.14
                    ctypes.memset(piece, 0, PIECE_BYTES)
                self._libc.madvise(*pages, MADV_FREE)

    def recovers(self) -> None:
        """Called before the former gradients are freed, or a model is built."""
        self._steps = 0
        with contextlib.suppress(OSError):
            os.unlink(self._training)
        size = self._model_bytes or self._hinted()
        if size >= MODEL_BYTES_MIN and not self._keeps:
            with self._reserved(RESERVED_MODELS * size):
                pass

    def stepped(self) -> None:
        self._steps += 1
        if self._steps == 1 and self._model_bytes >= MODEL_BYTES_MIN:
            self._write(self._hint, str(self._model_bytes))
        if self._steps == WARM_STEPS and self._model_bytes >= MODEL_BYTES_MIN:
            self._write(self._training, "")
        if self._steps == WARM_STEPS and self._keeps:
            self._keeps = False
            self._libc.mallopt(M_MMAP_MAX, MAPPINGS)

    @contextlib.contextmanager
    def _reserved(self, size: int) -> Iterator[int]:
        """The address of a block that stays part of the heap afterwards, or 0. It takes no memory until it is written."""
        if self._libc is None:
            yield 0
            return
        self._keeps = True
        self._stop_trimming()
        self._libc.mallopt(M_MMAP_MAX, 0)  # DDP's first bucket has the size of the model
        room = self._libc.malloc(size)
        try:
            if room:
                advise_huge_pages(room, size)
            yield room or 0
        finally:
            self._libc.free(room)

    @staticmethod
    def _write(path: str, text: str) -> None:
        """Overwrites the same text of another rank without truncating, so that a reader never finds the file empty."""
        with contextlib.suppress(OSError), open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
            file.write(text.ljust(20))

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
