"""The agent's snapshot buffers, mapped into the rank that writes its state into them."""

from __future__ import annotations

import mmap
import os
from collections.abc import Collection
from typing import Any

import torch

from .._tensors.registration import Registration
from .._tensors.tensors import tensors_of

LARGE_BYTES_MIN = 32 << 20  # the buffers of a smaller state are allocated quickly
MAP_POPULATE = 0x8000  # `mmap` has this constant from Python 3.10 on


class Buffer:
    """Stays mapped and registered from one snapshot to the next."""

    layout: Any  # a `Layout`, or a `Stripe` of a layout
    reserved: dict[str, Any]
    start: int

    def __init__(self, descriptor: int, offset: int, size: int, in_memory: bool) -> None:
        self.lead = offset % mmap.ALLOCATIONGRANULARITY  # pages may be larger than the agent's alignment
        self.size = size
        self._in_memory = in_memory
        flags = mmap.MAP_SHARED | (MAP_POPULATE if in_memory else 0)
        self._memory = mmap.mmap(descriptor, self.lead + size, flags, offset=offset - self.lead)
        self._registration: Registration | None = None

    def register(self) -> None:
        """Raises RuntimeError if CUDA cannot use the memory."""
        if self._in_memory and not self._registration:
            self._registration = Registration(self._memory)

    @property
    def is_registered(self) -> bool:
        return self._registration is not None

    def places(self, found: dict[str, Any]) -> dict[str, torch.Tensor] | None:
        """As `views`; None unless the buffer is registered."""
        return self.views(found) if self._registration else None

    def views(self, found: dict[str, Any]) -> dict[str, torch.Tensor]:
        return self.layout.places(self._memory, self.start, tensors_of(found))

    def write(self, found: dict[str, Any]) -> None:
        self.layout.write(self._memory, self.start, tensors_of(found))

    @torch.no_grad()
    def write_only(self, found: dict[str, Any], names: Collection[str]) -> None:
        places, tensors = self.views(found) if names else {}, tensors_of(found)
        for name in names:
            places[name].copy_(tensors[name])


class Buffers:
    """disk: the folder of the snapshots for which memory has no room"""

    def __init__(self, disk: str | None) -> None:
        self._disk = disk
        self._file = (0, 0)  # device and inode
        self._mapped: dict[int, Buffer] = {}  # by offset

    def open(self, reserved: dict[str, Any], layout: Any) -> tuple[Buffer, bool]:
        """The buffer that the agent's answer names, and whether it is newly mapped."""
        buffer, is_new = self.map(reserved["file"], reserved["offset"], reserved["bytes"])
        buffer.layout, buffer.reserved, buffer.start = layout, reserved, buffer.lead + reserved["dataOffset"]
        return buffer, is_new

    def map(self, path: str, offset: int, size: int) -> tuple[Buffer, bool]:
        """The buffer at this offset of the file, and whether it is newly mapped. Unlike `open`, this sets no layout."""
        with open(path, "r+b") as file:
            status = os.fstat(file.fileno())
            if self._file != (status.st_dev, status.st_ino):
                self._file, self._mapped = (status.st_dev, status.st_ino), {}
            mapped = self._mapped
            is_new = offset not in mapped or mapped[offset].size != size
            if is_new:
                mapped[offset] = Buffer(file.fileno(), offset, size, os.path.dirname(path) != self._disk)
        return mapped[offset], is_new

    def unmap(self) -> None:
        """A mapping keeps all of a file's memory after the agent has deleted it."""
        self._mapped = {}
