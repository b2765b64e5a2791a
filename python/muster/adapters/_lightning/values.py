"""Packs Python values for the record of a rank. A record is written three times in a step, so a value is pickled only
when it has changed, and of a list that grows only the new entries are."""

from __future__ import annotations

import collections
import copy
import enum
import numbers
import operator
import os
import pickle
from collections.abc import Hashable
from typing import Any, NamedTuple

import torch

from ..._overhead.identities import are_same
from ..._state import records
from ..._state.plain import refill
from ..._tensors import readback

BYTES_MAX = 512 << 10  # of one value
BYTES_PER_ENTRY = 64
FEW = 16  # entries of a container that is looked into at each record
NUMBERS_MAX = 4096  # the same for numbers
PINNED = 3  # a recovery goes back to the last commit or to the end of a tail

SCALARS = (type(None), bool, int, float, str)
_SCALARS_AND_TENSOR = frozenset((*SCALARS, torch.Tensor))
SEQUENCES = (list, collections.deque)
CONTAINERS = (dict, tuple, set, *SEQUENCES)


def stamp(value: Any, depth: int = 3) -> Any:
    """Differs once the value has changed, provided that a `copied` of it is kept: it contains addresses."""
    if type(value) in SCALARS:
        return (value,)
    if isinstance(value, torch.Tensor):
        return id(value), 0 if value.is_inference() else value._version
    if not isinstance(value, CONTAINERS):
        return value.tobytes() if _is_array(value) and value.size <= NUMBERS_MAX else id(value)
    entries = value.values() if isinstance(value, dict) else value
    if depth and len(value) <= FEW:
        return [stamp(entry, depth - 1) for entry in entries], isinstance(value, dict) and list(value)
    last = _last(value)
    if type(last) in SCALARS:
        return len(value), id(last), len(value) <= NUMBERS_MAX and list(map(id, entries))
    return len(value), stamp(last, 0) if isinstance(last, torch.Tensor) else id(last)


def copied(value: Any, clone: bool = False, depth: int = 3) -> Any:
    """Copies the containers, and with `clone` small tensors too."""
    if clone and (type(value) is torch.Tensor or _is_array(value)) and size(value) <= BYTES_MAX:
        return value.detach().clone() if isinstance(value, torch.Tensor) else value.copy()
    if type(value) in (list, dict, collections.defaultdict) and depth and len(value) <= FEW:
        same = copy.copy(value)
        for key in value if isinstance(value, dict) else range(len(value)):
            same[key] = copied(value[key], clone, depth - 1)
        return same
    return copy.copy(value) if type(value) in (dict, collections.defaultdict, set, *SEQUENCES) else value


def size(value: Any, depth: int = 6) -> float:
    """An estimate in bytes; infinite for anything but numbers, strings, tensors and containers of these."""
    if type(value) in SCALARS or isinstance(value, (numbers.Number, enum.Enum)):
        return BYTES_PER_ENTRY + (len(value) if isinstance(value, str) else 0)
    if type(value) is torch.Tensor and value.layout == torch.strided:
        return BYTES_PER_ENTRY + value.numel() * value.element_size()
    if _is_array(value):
        return BYTES_PER_ENTRY + value.nbytes
    if not isinstance(value, CONTAINERS) or not depth:
        return float("inf")
    entries = value.values() if isinstance(value, dict) else value
    if len(value) > (NUMBERS_MAX if isinstance(value, dict) else FEW):
        return len(value) * max(size(next(iter(entries)), depth - 1), size(_last(value), depth - 1))
    return sum(size(entry, depth - 1) for entry in entries)


def read_ahead(value: Any) -> None:
    """Queues the copy from a GPU that `Packer.pack` would wait for: of a tensor, or of the one that a list has gained."""
    newest = _last(value) if type(value) is list else value
    if isinstance(newest, torch.Tensor) and size(value) <= BYTES_MAX:
        readback.begin(newest)


def _last(container: Any) -> Any:
    entries = container.values() if isinstance(container, dict) else container
    return next(iter(entries) if isinstance(entries, set) else reversed(entries), None)


def _is_array(value: Any) -> bool:
    return type(value).__name__ == "ndarray" and not value.dtype.hasobject


class ChangeDetector:
    """For many values that are mostly numbers and tensors, without a call for each of those."""

    def __init__(self) -> None:
        self._values: list[Any] = []
        self._tensors: list[torch.Tensor] = []
        self._others: list[Any] = []
        self._stamps: Any = None
        self._stamped: list[Any] = []  # keeps the stamps' addresses in use

    def has_changed(self, values: list[Any]) -> bool:
        """Since the last call."""
        if not are_same(values, self._values):
            self._values, self._stamps = values, None
            self._tensors = [each for each in values if type(each) is torch.Tensor and not each.is_inference()]
            self._others = [each for each in values if type(each) not in _SCALARS_AND_TENSOR]
        before, self._stamps = self._stamps, (list(map(operator.attrgetter("_version"), self._tensors)), list(map(stamp, self._others)))
        if before == self._stamps:
            return False
        self._stamped = list(map(copied, self._others))
        return True


class _Entry(NamedTuple):
    stamp: Any
    value: Any
    packed: tuple[Any, ...]


class Packer:
    """A packed value consists of built-in types only. One that is too large is packed as a ticket, with which this
    process, and no other, can get it back."""

    def __init__(self) -> None:
        self._entries: dict[Hashable, _Entry] = {}
        self._large: dict[Hashable, _Entry] = {}
        self._pinned: collections.deque[dict[Hashable, _Entry]] = collections.deque(maxlen=PINNED)
        self._process = os.urandom(8)
        self._tickets = 0

    def pack(self, key: Hashable, value: Any) -> Any:
        if type(value) in SCALARS:
            return value
        before, now = self._entries.get(key), stamp(value)
        if before and before.stamp == now:
            return before.packed
        packed = self._pickled(key, value, before) if size(value) <= BYTES_MAX else None
        if packed is None:
            self._tickets += 1
        entry = self._entries[key] = _Entry(now, copied(value), packed or ("ticket", self._process, self._tickets, before is not None))
        if packed is None:
            self._large[key] = entry
        else:
            self._large.pop(key, None)
        return entry.packed

    def _pickled(self, key: Hashable, value: Any, before: _Entry | None) -> tuple[Any, ...] | None:
        try:
            if type(value) in (dict, collections.defaultdict) and len(value) <= FEW:
                inner = {name: self.pack((key, name), entry) for name, entry in value.items()}
                return None if any(map(is_ticket, inner.values())) else ("dict", inner)
            if type(value) is not list:
                return "value", records.dumps(value)
            grown = before and before.packed[0] == "list" and FEW < len(before.value) < len(value)
            known = before.packed[1] if before and grown and all(map(operator.is_, before.value, value)) else []
            return "list", known + [records.dumps(entry) for entry in value[len(known) :]]
        except (pickle.PicklingError, TypeError, AttributeError, RuntimeError):  # `size` looks only at some entries
            return None

    def pin(self) -> None:
        """The tickets of the newest record stay valid for a while."""
        self._pinned.append(dict(self._large))

    def redeem(self, key: Hashable, ticket: tuple[Any, ...]) -> Any:
        """Raises KeyError if another process has issued it, or this one long ago."""
        for entries in (self._large, *self._pinned):
            if key in entries and entries[key].packed == ticket:
                return copied(entries[key].value)
        raise KeyError(key)


def is_ticket(packed: Any) -> bool:
    return type(packed) is tuple and packed[0] == "ticket"


def has_changed(ticket: tuple[Any, ...]) -> bool:
    """Whether training has changed the value since it was first packed."""
    return bool(ticket[3])


def unpack(packed: Any, current: Any = None) -> Any:
    """A list or dict in `current` is filled in place, because the script may have other references to it."""
    if type(packed) is not tuple:
        return packed
    kind, content = packed
    if kind == "value":
        return pickle.loads(content)
    if kind == "list":
        return refill(current, [pickle.loads(entry) for entry in content])
    known = current if isinstance(current, dict) else {}
    return refill(current, {name: unpack(entry, known.get(name)) for name, entry in content.items()})
