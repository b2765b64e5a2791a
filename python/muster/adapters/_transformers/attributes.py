"""The state that callbacks, subclasses of Trainer and models keep in ordinary attributes: counters, best scores, TRL's metrics.

An attribute counts as state once it differs from what it was when training began. All others are configuration, which a new
process has from the script, and which `--resume` may change.
"""

from __future__ import annotations

import copy
import itertools
import numbers
import pickle
from collections import deque
from typing import Any, NamedTuple

import numpy
import torch

from ..._state import records

RANK_BYTES_MAX = 64 << 10  # a larger value is assumed to be the same on all ranks
ITEMS_MAX = 16  # of a longer container only the length and the ends are looked at
DEPTH_MAX = 4
COPIED_ELEMENTS_MAX = 1 << 16

SCALARS = (type(None), bool, int, float, str, bytes, numbers.Number, numpy.generic)
CONTAINERS = (dict, list, tuple, set, deque)
MISSING = object()

Key = tuple[str, str]  # the owner's name and the attribute's
Saved = tuple[dict[Key, Any], dict[Key, bytes]]  # the values and the marks of one rank


class _Initial(NamedTuple):
    value: Any
    outline: Any
    copy: Any


class Attributes:
    """Of one process, through all its groups.

    marks: the pickled state of this rank at the last `mark`. Where two ranks' marks differ, the value belongs to each rank
    """

    def __init__(self) -> None:
        self.marks: dict[Key, bytes] = {}
        self._owners: dict[str, Any] = {}
        self._initial: dict[str, dict[str, _Initial]] = {}
        self._ignored: dict[str, set[str]] = {}
        self._moving: dict[Key, None] = {}
        self._declared: dict[Key, None] = {}
        self._large: set[Key] = set()

    def watch(self, name: str, owner: Any, ignored: set[str], state: tuple[str, ...] = ()) -> None:
        """Training begins.

        state: attributes that are known to be state"""
        self._owners[name], self._ignored[name] = owner, set(ignored)
        own = {key: value for key, value in vars(owner).items() if key not in ignored}
        outlines = {key: _outline(value) for key, value in own.items()}
        self._initial[name] = {key: _Initial(own[key], each, _copy(own[key]) if each else own[key]) for key, each in outlines.items()}
        self._declared.update({(name, key): None for key in state})
        self._moving.update(self._declared)

    def watches(self) -> bool:
        return bool(self._owners)

    def has_state(self, name: str) -> bool:
        if name in self._owners:
            self._scan(name)
        return any(owner == name for owner, _ in self._moving)

    def save(self) -> Saved:
        self._scan_all()
        return {key: _copy(value) for key, value in self._values().items()}, self.marks

    def mark(self) -> None:
        self._scan_all()
        marks = {}
        for key, value in self._values().items():
            pickled = b"" if key in self._large else records.dumps(value)
            if len(pickled) > RANK_BYTES_MAX:
                self._large.add(key)
            marks[key] = b"" if key in self._large else pickled
        self.marks = marks

    def load(self, saved: Saved, marks: dict[Key, bytes] | None) -> None:
        """marks: of this rank at the same moment, if they are known"""
        self.reset()
        values, their_marks = saved
        marks = their_marks if marks is None else marks
        for key in {**values, **marks}:
            mark = marks.get(key)
            if key[0] not in self._owners:
                continue
            if mark and mark != their_marks.get(key):
                self._assign(key, pickle.loads(mark))
            elif key in values and (mark is not None or key not in their_marks):
                self._assign(key, _copy(values[key]))
        self.marks = marks

    def reset(self) -> None:
        """Puts all state back to what it was when training began."""
        self._scan_all()
        for name, attribute in self._values():
            initial = self._initial[name].get(attribute)
            if initial is None:
                del vars(self._owners[name])[attribute]
            else:
                self._assign((name, attribute), _copy(initial.copy))
                value = vars(self._owners[name])[attribute]
                self._initial[name][attribute] = _Initial(value, _outline(value), initial.copy)
        self._moving, self.marks = dict(self._declared), {}

    def _assign(self, key: Key, value: Any) -> None:
        """Lists and dicts keep their identity: the script may hold them too."""
        own = vars(self._owners[key[0]])
        before = own.get(key[1])
        if type(before) is type(value) and isinstance(before, list):
            before[:] = value
        elif type(before) is type(value) and isinstance(before, dict):
            before.clear()
            before.update(value)
        else:
            own[key[1]] = value
        self._moving[key] = None

    def _values(self) -> dict[Key, Any]:
        found = {key: vars(self._owners[key[0]]).get(key[1], MISSING) for key in self._moving}
        return {key: value for key, value in found.items() if _outline(value)}

    def _scan_all(self) -> None:
        for name in self._owners:
            self._scan(name)

    def _scan(self, name: str) -> None:
        """Looks for attributes that have become state."""
        initial, ignored = self._initial[name], self._ignored[name]
        changed, made = [], []
        for attribute, value in vars(self._owners[name]).items():
            before = initial.get(attribute)
            if before is not None and before.value is value and (before.outline is None or before.outline[0] is value):
                continue
            if attribute not in ignored and (name, attribute) not in self._moving:
                outline = _outline(value)
                if before is not None and before.outline is None:  # it was an object, such as the optimizer
                    ignored.add(attribute)
                elif outline is None:
                    made.append(attribute)
                elif before is None or outline != before.outline:
                    changed.append((attribute, value))
        ignored.update(made)
        for attribute, value in changed:
            if made and isinstance(value, bool):  # says that this process has opened a file, or made some other object
                ignored.add(attribute)
            else:
                self._moving[name, attribute] = None


def _outline(value: Any, depth: int = 0) -> tuple[Any, ...] | None:
    """Changes when the value does, and costs little. None for anything but plain data."""
    if isinstance(value, SCALARS):
        return (value,)
    if type(value) is torch.Tensor:
        return None if value.is_inference() or value.requires_grad else (id(value), value._version)
    if type(value) is numpy.ndarray:
        return None if value.dtype.hasobject else (value.shape, value.flat[:1024].tobytes())
    if not isinstance(value, CONTAINERS) or depth == DEPTH_MAX or hasattr(value, "_fields"):
        return None
    if not isinstance(getattr(value, "default_factory", None), (type, type(None))):  # a lambda cannot be pickled
        return None
    items: Any = value.values() if isinstance(value, dict) else value
    if len(value) > ITEMS_MAX:
        items = itertools.islice(items, 1) if isinstance(value, set) else (next(iter(items)), next(reversed(items)))
    outlines = [_outline(item, depth + 1) for item in items]
    return None if None in outlines else (len(value), outlines)


def _copy(value: Any) -> Any:
    """Deep enough for what steps do: entries of a long list, and large tensors, are shared."""
    if isinstance(value, dict):
        same = copy.copy(value)
        for key, inner in value.items():
            same[key] = _copy(inner)
        return same
    if type(value) is list and len(value) <= ITEMS_MAX:
        return [_copy(item) for item in value]
    if isinstance(value, torch.Tensor):
        return value.detach().clone() if value.numel() <= COPIED_ELEMENTS_MAX else value
    if isinstance(value, numpy.ndarray):
        return value.copy() if value.size <= COPIED_ELEMENTS_MAX else value
    return copy.copy(value) if isinstance(value, CONTAINERS) else value
