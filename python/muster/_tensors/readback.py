"""Reads small tensors from a GPU without waiting for the work that was queued after them.

`tensor.cpu()` waits until the stream is empty, and the GPU then idles until the next kernel is launched.
"""

from __future__ import annotations

import weakref
from typing import Any, NamedTuple

import torch

from .._overhead.budget import TRAINING, charged
from .memory import is_same, size_of

BYTES_MAX = 1 << 20


class Reading:
    """Queues a copy of the present value of a tensor on a GPU."""

    def __init__(self, tensor: torch.Tensor) -> None:
        self._on_host = tensor.detach().to("cpu", non_blocking=True)
        self._done = torch.cuda.current_stream(tensor.device).record_event()

    def is_done(self) -> bool:
        return bool(self._done.query())

    @charged(TRAINING)
    def get(self) -> torch.Tensor:
        """Waits only for that copy."""
        if not self.is_done():
            self._done.synchronize()
        return self._on_host


class _Copy(NamedTuple):
    """source: removes the copy when the tensor is freed"""

    source: Any
    version: int
    reading: Reading


_copies: dict[int, _Copy] = {}  # by the address of the elements, so that a detached tensor finds its copy too


def begin(tensor: torch.Tensor) -> torch.Tensor:
    """Queues a copy of the tensor's present value, and returns the tensor."""
    if _can_copy(tensor) and _copy_of(tensor) is None:
        key = tensor.data_ptr()
        _copies[key] = _Copy(weakref.ref(tensor, lambda _: _copies.pop(key, None)), tensor._version, Reading(tensor))
    return tensor


def read(tensor: torch.Tensor) -> torch.Tensor:
    """As `tensor.cpu()`. After `begin`, it waits only for that copy, unless the tensor has changed since."""
    copy = _copy_of(tensor)
    return tensor.cpu() if copy is None else copy.reading.get()


def _can_copy(tensor: torch.Tensor) -> bool:
    is_plain = tensor.is_cuda and type(tensor) is torch.Tensor and tensor.layout == torch.strided and not tensor.is_inference()
    return is_plain and hasattr(tensor, "_version") and 0 < size_of(tensor) <= BYTES_MAX


def _copy_of(tensor: torch.Tensor) -> _Copy | None:
    copy = _copies.get(tensor.data_ptr()) if _can_copy(tensor) else None
    source = copy.source() if copy else None
    return copy if copy and source is not None and is_same(source, tensor) and copy.version == source._version == tensor._version else None
