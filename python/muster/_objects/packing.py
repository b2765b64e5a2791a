"""Packs the values that a framework holds for the record of a rank. A value is pickled only when it has changed, and of a list that
grows only the new entries are."""

from __future__ import annotations

import collections
import os
import pickle
from collections.abc import Hashable
from operator import is_
from typing import Any, NamedTuple

import torch

from .._state import records
from .._state.plain import refill
from .._tensors import readback
from .copies import VALUE_BYTES_MAX
from .held import FEW, Held
from .ownership import PLAIN

PINNED = 3  # a recovery goes back to the last commit or to the end of a tail
DICTS = (dict, collections.defaultdict)


def read_ahead(value: Any) -> None:
    """Queues the copy from a GPU that `Packer.pack` would wait for: of a tensor, or of the one that a list has gained."""
    newest, count = (value[-1], len(value)) if type(value) is list and value else (value, 1)
    if isinstance(newest, torch.Tensor) and count * Held(newest).size <= VALUE_BYTES_MAX:
        readback.begin(newest)


class _Entry(NamedTuple):
    """listed: the entries of a list that were pickled"""

    held: Held
    packed: tuple[Any, ...]
    listed: list[Any]


class Packer:
    """A packed value consists of built-in types only. One that is too large is packed as a ticket, with which this
    process, and no other, can get it back."""

    def __init__(self, bytes_max: float = VALUE_BYTES_MAX) -> None:
        self._bytes_max = bytes_max
        self._entries: dict[Hashable, _Entry] = {}
        self._large: dict[Hashable, _Entry] = {}
        self._pinned: collections.deque[dict[Hashable, _Entry]] = collections.deque(maxlen=PINNED)
        self._process = os.urandom(8)
        self._tickets = 0

    def pack(self, key: Hashable, value: Any) -> Any:
        if type(value) in PLAIN and type(value) is not bytes:
            return value
        before = self._entries.get(key)
        if before and before.held.values[0] is value and not before.held.has_changed():
            return before.packed
        held = Held(value)
        packed = self._pickled(key, value, before) if held.size <= self._bytes_max else None
        if packed:
            self._entries[key] = _Entry(held, packed, value.copy() if type(value) is list else [])
            self._large.pop(key, None)
            return packed
        self._tickets += 1
        entry = self._entries[key] = self._large[key] = _Entry(held, ("ticket", self._process, self._tickets, before is not None), [])
        return entry.packed

    def _pickled(self, key: Hashable, value: Any, before: _Entry | None) -> tuple[Any, ...] | None:
        try:
            if type(value) in DICTS and len(value) <= FEW:
                inner = {name: self.pack((key, name), each) for name, each in value.items()}
                return None if any(map(is_ticket, inner.values())) else ("dict", inner)
            if type(value) is not list:
                return "value", records.dumps(value)
            has_grown = before and FEW < len(before.listed) < len(value) and all(map(is_, before.listed, value))
            known = before.packed[1] if before and has_grown else []
            return "list", known + [records.dumps(entry) for entry in value[len(known) :]]
        except (pickle.PicklingError, TypeError, AttributeError, RuntimeError):  # its size was estimated from some entries only
            return None

    def pin(self) -> None:
        """The tickets of the newest record stay valid for a while."""
        self._pinned.append(dict(self._large))

    def redeem(self, key: Hashable, ticket: tuple[Any, ...]) -> Any:
        """Raises KeyError if another process has issued it, or this one long ago."""
        for entries in (self._large, *self._pinned):
            if key in entries and entries[key].packed == ticket:
                entries[key].held.restore()
                return entries[key].held.values[0]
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
