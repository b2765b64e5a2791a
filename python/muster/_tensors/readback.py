"""Reads small tensors from a GPU without waiting for the work that was queued after them.

`tensor.cpu()` waits until the stream is empty, and the GPU then idles until the next kernel is launched.
"""

from __future__ import annotations

import collections
import ctypes
import weakref
from collections.abc import Iterable
from typing import Any, Mapping, NamedTuple, Tuple

import torch

from .._overhead.budget import TRAINING, charged
from .memory import is_same, size_of

BYTES_MAX = 1 << 20
JOINED_BYTES_MAX = 16 << 10  # of each tensor in a `JoinedReading`; the copy of a larger one takes longer than the wait
CONTAINERS = (list, tuple, dict, collections.deque)
DEPTH_MAX = 7

Contents = Mapping[int, Tuple[torch.Tensor, bytes]]  # tensors with their bytes, by their `id`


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


class JoinedReading:
    """Queues one copy from each GPU for many tensors.

    tensors: on a GPU, and each `is_small`"""

    def __init__(self, tensors: Iterable[torch.Tensor]) -> None:
        by_device: dict[torch.device, list[torch.Tensor]] = {}
        for tensor in tensors:
            by_device.setdefault(tensor.device, []).append(tensor)
        self._joined = list(map(_join, by_device.values()))
        self._parts = [(each, list(map(size_of, each)), Reading(joined)) for each, joined in zip(by_device.values(), self._joined)]

    def get(self) -> Contents:
        found = {}
        for tensors, sizes, reading in self._parts:
            address = reading.get().data_ptr()
            for tensor, size in zip(tensors, sizes):
                found[id(tensor)] = tensor, ctypes.string_at(address, size)
                address += size
        return found

    def have_changed(self) -> list[torch.Tensor]:
        """A boolean on each GPU. The tensors must have kept their sizes."""
        return [(_join(tensors) != joined).any() for (tensors, _, _), joined in zip(self._parts, self._joined)]


def _join(tensors: list[torch.Tensor]) -> torch.Tensor:
    return torch.cat([tensor.detach().as_strided([tensor.numel()], [1]).view(torch.uint8) for tensor in tensors])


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
    if tensor.is_cpu:
        return tensor
    copy = _copy_of(tensor)
    return tensor.cpu() if copy is None else copy.reading.get()


def is_queued(tensor: torch.Tensor) -> bool:
    """Whether `read` finds a copy."""
    return _copy_of(tensor) is not None


def read_together(value: Any, entries_max: float) -> Contents:
    """The small GPU tensors in nested containers, such as a list of losses. It waits once for each device.

    entries_max: of a list that is searched"""
    tensors = small_on_gpu(value, entries_max)
    return JoinedReading(tensors if len(tensors) > 1 else []).get()


def small_on_gpu(value: Any, entries_max: float) -> list[torch.Tensor]:
    """As `read_together` finds them."""
    return [each for each in _tensors_in(value, entries_max) if is_small(each) and each.is_cuda]


def _tensors_in(value: Any, entries_max: float) -> list[torch.Tensor]:
    seen: set[int] = set()
    level, found = [value], []
    for _ in range(DEPTH_MAX):
        new = {id(each): each for each in level if issubclass(type(each), (torch.Tensor, *CONTAINERS)) and id(each) not in seen}
        seen.update(new)
        level = []
        for each in new.values():
            kind: Any = next((kind for kind in CONTAINERS if issubclass(type(each), kind)), None)
            if kind is None:
                found.append(each)
            elif kind is not list or kind.__len__(each) <= entries_max:
                level += dict.values(each) if kind is dict else kind.__iter__(each)
    return found


def is_small(tensor: Any) -> bool:
    """Whether it is a plain tensor whose value is the few bytes at its address."""
    if type(tensor) is not torch.Tensor or not (tensor.is_cuda or tensor.is_cpu) or tensor.layout != torch.strided or tensor.is_nested:
        return False
    is_plain = tensor.is_contiguous() and not (tensor.is_conj() or tensor.is_neg() or tensor.is_quantized)
    return is_plain and 0 < size_of(tensor) <= JOINED_BYTES_MAX and bool(tensor.data_ptr())


def _can_copy(tensor: torch.Tensor) -> bool:
    is_plain = tensor.is_cuda and type(tensor) is torch.Tensor and tensor.layout == torch.strided and not tensor.is_inference()
    return is_plain and hasattr(tensor, "_version") and 0 < size_of(tensor) <= BYTES_MAX


def _copy_of(tensor: torch.Tensor) -> _Copy | None:
    copy = _copies.get(tensor.data_ptr()) if _can_copy(tensor) else None
    source = copy.source() if copy else None
    return copy if copy and source is not None and is_same(source, tensor) and copy.version == source._version == tensor._version else None
