"""The variables of the functions in which the wrapped loops run, as the attributes of one object among the script's."""

from __future__ import annotations

import types
from collections.abc import Iterable, Iterator
from types import FrameType
from typing import Any

import torch

from ..._objects import ownership
from ..._objects.graph import is_copyable_iterator
from ..._objects.nodes import attributes_of
from . import variables


class Frames:
    """outermost: the frame of the outermost loop

    entry: its variables when the loop began
    holder: has the changed variables while a snapshot is saved or loaded
    """

    def __init__(self, outermost: FrameType) -> None:
        self.outermost, self.entry = outermost, variables.read(outermost)
        self.holder = types.SimpleNamespace()
        self._assigned: set[str] = set()

    def reachable(self) -> dict[str, Any]:
        """The loop's own variables come first, so that they name the objects."""
        by_name = dict(self.entry)
        for frame in _frames(self.outermost.f_back, None):
            by_name.update({f"~{_name(frame, name)}": each for name, each in variables.read(frame).items()})
        if not variables.is_module(self.outermost):
            by_name.update({f"~~{name}": each for name, each in self.outermost.f_globals.items() if not name.startswith("__")})
        return by_name

    def clear(self) -> None:
        vars(self.holder).clear()

    def collect(self, innermost: FrameType, looped_over: Iterable[Any]) -> dict[str, Any]:
        """Fills the holder, and returns the changed variables of the outermost frame.

        looped_over: the running loops' iterables. The code before a loop makes its iterator again, or a progress bar around it"""
        self.clear()
        changed, passes = {}, {id(each) for each in looped_over if _is_pass(each)}
        for frame in _frames(innermost, self.outermost):
            for name, value in variables.live(frame).items():
                is_outermost = frame is self.outermost
                is_made_again = id(value) in passes or (not is_outermost and type(value) is types.FunctionType)
                if not (is_made_again or (is_outermost and name in self.entry and value is self.entry[name])):
                    vars(self.holder)[_name(frame, name)] = _detached(value)
                    changed.update({name: value} if is_outermost else {})
        return changed

    def assign(self, innermost: FrameType) -> list[tuple[Any, Any]]:
        """Gives the variables the values in the holder, and returns each former object with the one that replaces it."""
        replaced = []
        for frame in _frames(innermost, self.outermost):
            prefix, now = _name(frame, ""), variables.read(frame)
            saved = {key[len(prefix) :]: each for key, each in vars(self.holder).items() if _is_of(key, prefix)}
            if frame is self.outermost:
                saved = {**self._unchanged(now), **saved}
                self._assigned.update(saved)
            replaced += [(now[name], each) for name, each in saved.items() if ownership.can_change(now.get(name))]
            variables.assign(frame, saved)
        return replaced

    def unknown(self, names: Iterable[str]) -> list[str]:
        """Returns those of the holder's names that were variables of the outermost frame, whose code no longer has them."""
        code, prefix = self.outermost.f_code, _name(self.outermost, "")
        current_names = {*code.co_varnames, *code.co_cellvars, *code.co_freevars, *code.co_names, *self.entry}
        return [name for name in names if _is_of(name, prefix) and name[len(prefix) :] not in current_names]

    def _unchanged(self, now: dict[str, Any]) -> dict[str, Any]:
        """The holder lacks a variable that had its first value, but the code before an inner loop may have assigned that variable since."""
        moved = [name for name in variables.live(self.outermost).keys() & self.entry.keys() if now[name] is not self.entry[name]]
        return {name: self.entry[name] for name in moved if name in self._assigned or type(now[name]) in ownership.PLAIN}


def _is_pass(items: Any) -> bool:
    """Whether `items` is, or holds, an iterator that cannot be copied."""
    parts = [each for each in (items, *(attributes_of(items) or {}).values()) if ownership.is_iterator(type(each))]
    foreign = [each for each in parts if not (issubclass(type(each), ownership.Copied) or ownership.is_scripts(type(each).__module__))]
    return not all(map(is_copyable_iterator, foreign))


def _frames(frame: FrameType | None, last: FrameType | None) -> Iterator[FrameType]:
    """The script's frames, from `frame` up to `last`."""
    while frame:
        if ownership.is_scripts(frame.f_globals.get("__name__")):
            yield frame
        frame = None if frame is last else frame.f_back


def _name(frame: FrameType, variable: str) -> str:
    return variable if variables.is_module(frame) else f"{frame.f_code.co_name}().{variable}"


def _is_of(key: str, prefix: str) -> bool:
    return key.startswith(prefix) and key[len(prefix) :].isidentifier()


def _detached(value: Any) -> Any:
    """A recurrent state or a running loss may still belong to the graph of its step."""
    if torch.is_tensor(value):
        return value if value.grad_fn is None else value.detach()
    if type(value) in (tuple, list, dict) and len(value) <= ownership.HANDLES_MAX:
        entries = list(value.values() if type(value) is dict else value)
        mapped = list(map(_detached, entries))
        if any(one is not other for one, other in zip(entries, mapped)):
            return dict(zip(value, mapped)) if type(value) is dict else type(value)(mapped)
    return value
