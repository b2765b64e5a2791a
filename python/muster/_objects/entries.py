"""The edits within the entries of a long container, such as the corrected labels in a list of samples."""

from __future__ import annotations

import itertools
import types
from typing import Any

import torch

from .._overhead.identities import are_same
from .nodes import SAMPLES, UNCOPYABLE, Content, Gone, Node, attributes_of, is_same
from .ownership import is_scripts, is_wiring

FIELDS_MAX = 64  # of an entry that is followed
CHUNK = 256  # entries that are compared at once


class Entries(Node):
    """Keeps a shallow copy of each entry that is a dict, a list or an object of the script. An edit is written into the entry itself,
    which other containers may share.

    count: the number of entries that are followed
    """

    is_quiet = True

    def __init__(self, entries: list[Any], count_max: int) -> None:
        """count_max: in a longer container only some entries are followed, and an edit cannot be restored"""
        self._is_whole = len(entries) <= count_max
        self._holders = _holders(entries if self._is_whole else entries[:: len(entries) // CHUNK])
        self._base = [each.copy() for each in self._holders]
        self._views = [each.values() if type(each) is dict else each for each in self._holders]
        self.count = len(self._holders)
        self._samples = slice(None, None, self.count // SAMPLES + 1)
        self._sampled = self._references(self._samples)
        self._seen = {start: self._references(slice(start, start + CHUNK)) for start in range(0, self.count, CHUNK)}
        self._edits: dict[int, tuple[int, tuple[Any, ...]]] = {}
        self._listed: list[Any] = []  # stays the same list, whose unchanged parts `copies` pickles once

    def _references(self, part: slice) -> list[Any]:
        return list(itertools.chain.from_iterable(self._views[part]))

    def changes(self, deep: bool) -> dict[Any, Any]:
        if deep or self._edits or not are_same(self._references(self._samples), self._sampled):
            self._compare()
        return {"": Content(self._listed) if self._is_whole else UNCOPYABLE} if self._edits else {}

    def _compare(self) -> None:
        moved = [start for start, seen in self._seen.items() if not are_same(self._references(slice(start, start + CHUNK)), seen)]
        for start in moved:
            self._seen[start] = self._references(slice(start, start + CHUNK))
            for at in range(start, min(start + CHUNK, self.count)):
                edit = _edit(self._base[at], self._holders[at])
                if edit is None:
                    self._edits.pop(at, None)
                else:
                    self._edits[at] = at, edit
        if moved:
            self._sampled, self._listed[:] = self._references(self._samples), [self._edits[at] for at in sorted(self._edits)]

    def write(self, key: Any, value: Any) -> None:
        self._compare()
        for at in self._edits:
            _apply(self._holders[at], _edit(self._holders[at], self._base[at]))
        for at, edit in value:
            _apply(self._holders[at], edit)
        self._compare()

    def revert(self, key: Any) -> None:
        if not self._is_whole:
            raise LookupError(key)
        self.write(key, ())


def _holders(entries: list[Any]) -> list[Any]:
    """Returns the dicts and lists that hold the fields of these entries."""
    kinds = {kind for kind in set(map(type, entries)) if kind in (dict, list, types.SimpleNamespace) or _is_record(kind)}
    found = [each if type(each) in (dict, list) else attributes_of(each) for each in entries if type(each) in kinds] if kinds else []
    return [each for each in found if each is not None and len(each) <= FIELDS_MAX]


def _is_record(kind: type) -> bool:
    return is_scripts(kind.__module__) and not issubclass(kind, torch.nn.Module)


def _edit(before: Any, now: Any) -> tuple[Any, ...] | None:
    """Returns all entries of a list that has changed, or the changed items of a dict."""
    if type(now) is list:
        return None if len(before) == len(now) and all(map(is_same, before, now)) else tuple(now)
    changed = [(key, each) for key, each in now.items() if not is_same(before.get(key, Gone), each) and not is_wiring(each)]
    return (*changed, *((key, Gone) for key in before if key not in now)) or None


def _apply(holder: Any, edit: tuple[Any, ...] | None) -> None:
    if type(holder) is list and edit is not None:
        holder[:] = edit
        return
    for key, value in edit or ():
        if value is Gone:
            holder.pop(key, None)
        else:
            holder[key] = value
