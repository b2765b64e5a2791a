"""Small digests of batches, by which a recovery shows that it reads what was read the first time. Pure.

A batch has one mark for each of its fields, such as inputs and labels. If a field that varies from batch to batch repeats, the
samples are the same, and the fields that differ were augmented at random.
"""

from __future__ import annotations

import collections
import ctypes
import enum
import sys
import zlib
from operator import ne
from typing import Any, NamedTuple, Tuple

import torch

FIELDS_MAX = 6
DEPTH_MAX = 3
WINDOW_BYTES = 1024
WINDOWS = (0.0, 0.29, 0.61, 0.93)  # where a larger tensor is read; at no regular distance, since rows may be padded
CHAIN_MASK, CHAIN_FACTOR = (1 << 48) - 1, 1_000_003

Marks = Tuple[int, ...]


class Verdict(enum.Enum):
    UNKNOWN = enum.auto()
    SAME = enum.auto()
    AUGMENTED = enum.auto()  # the same samples with other random augmentation
    DIFFERENT = enum.auto()


class Seen(NamedTuple):
    """The batches of a pass up to a position. It is stored as a plain tuple.

    order: the chain of the sampler's indices, if the loader has a sampler
    first, last: the marks of those batches; empty if not known
    chain: for each field, over all batches; None if some are not known
    changes: for each field, how often it has differed from the batch before
    """

    batches: int = 0
    order: int | None = None
    first: Marks = ()
    last: Marks = ()
    chain: Marks | None = ()
    changes: Marks = ()

    def after(self, marks: Marks, order: int | None) -> Seen:
        """marks: empty for a batch that could not be loaded"""
        if not self.batches:
            return Seen(1, order, marks, marks, marks or None, (0,) * len(marks))
        chain = tuple(map(chained, self.chain, marks)) if self.chain and marks else None
        changes = tuple(map(sum, zip(self.changes, map(ne, self.last, marks)))) if self.last and marks else self.changes
        return Seen(self.batches + 1, order, self.first, marks, chain, changes)

    def varying(self) -> list[bool]:
        """Which fields tell batches apart. A constant one changes with the shorter batch at the end of an epoch."""
        return [0 < count >= (self.batches - 1) / 2 for count in self.changes]

    def compare(self, again: Seen, is_whole: bool) -> Verdict:
        """is_whole: all batches were read again, and not only the last one"""
        if self.order is not None and again.order is not None:
            return Verdict.SAME if self.order == again.order else Verdict.DIFFERENT
        if self.batches != again.batches:
            return Verdict.DIFFERENT
        before, now = (self.chain, again.chain) if is_whole and self.chain and again.chain else (self.last, again.last)
        return compare(before, now, self.varying())


def compare(before: Marks, now: Marks, varying: list[bool]) -> Verdict:
    if not (before and now):
        return Verdict.UNKNOWN
    if before == now:
        return Verdict.SAME
    return Verdict.AUGMENTED if any(one == other and varies for one, other, varies in zip(before, now, varying)) else Verdict.DIFFERENT


def chained(chain: int, mark: int) -> int:
    return (chain * CHAIN_FACTOR + mark) & CHAIN_MASK


def marks_of(batch: Any) -> Marks:
    """It reads at most 4 KiB of a field, and only the shape of one on a GPU."""
    return tuple([_mark(field, 1) for field in _parts(batch) or (batch,)])


def mark_of_indices(indices: Any) -> int:
    """Returns a digest of what a sampler yields for one batch. The hash of integers is the same in all processes."""
    if type(indices) is list and indices and type(indices[0]) is int:
        return hash(tuple(indices)) & 0xFFFFFFFF
    return _mark(indices, 1)


def _parts(value: Any) -> Any:
    """The order of a dict may differ between processes. No method of the script's classes is called."""
    if isinstance(value, collections.UserDict):  # a tokenizer's output
        value = value.data
    if isinstance(value, dict):
        return [dict.get(value, key) for key in sorted(dict.keys(value), key=str)[:FIELDS_MAX]]
    if isinstance(value, (list, tuple)):
        return value[:FIELDS_MAX]
    fields = getattr(type(value), "__dataclass_fields__", None)
    return fields and _parts(getattr(value, "__dict__", None))


def _mark(value: Any, depth: int) -> int:
    if isinstance(value, torch.Tensor):
        return _of_tensor(value)
    if isinstance(value, (str, bytes)):
        sample = value[:: len(value) // WINDOW_BYTES + 1]
        return zlib.crc32(sample.encode(errors="replace") if isinstance(sample, str) else sample)
    if isinstance(value, (int, float)):
        return hash(value) & 0xFFFFFFFF if value == value else 0  # noqa: PLR0124 - the hash of a NaN is its address
    numpy = sys.modules.get("numpy")
    if numpy and isinstance(value, (numpy.ndarray, numpy.generic)):
        array = numpy.asarray(value)
        is_plain = array.flags.c_contiguous and array.dtype.kind in "biufSU"
        return _of_memory(array.__array_interface__["data"][0], array.nbytes if is_plain else 0, array.shape)
    mark = 0
    for part in (depth < DEPTH_MAX and _parts(value)) or ():
        mark = chained(mark, _mark(part, depth + 1))
    return mark & 0xFFFFFFFF


def _of_tensor(tensor: torch.Tensor) -> int:
    if tensor.layout != torch.strided or tensor.is_nested or hasattr(tensor, "__tensor_flatten__"):
        return 0
    shape = tensor.shape
    address = tensor.data_ptr() if tensor.is_cpu and type(tensor).__torch_dispatch__ is torch.Tensor.__torch_dispatch__ else 0
    elements = tensor.numel() if address else 0
    if elements and not tensor.is_contiguous():
        elements = 1 + sum((size - 1) * stride for size, stride in zip(shape, tensor.stride()))
    return _of_memory(address, elements * tensor.element_size(), shape)


def _of_memory(address: int, size: int, shape: tuple[int, ...]) -> int:
    mark = hash(shape) & 0xFFFFFFFF
    if size <= WINDOW_BYTES * len(WINDOWS):
        return zlib.crc32(ctypes.string_at(address, size), mark) if size else mark
    for place in WINDOWS:
        mark = zlib.crc32(ctypes.string_at(address + int(place * (size - WINDOW_BYTES)), WINDOW_BYTES), mark)
    return mark
