"""The traversal of Python objects, and the rules by which it takes them apart. A subclass decides which parts to keep."""

from __future__ import annotations

import builtins
import collections
import functools
import itertools
import sys
import types
from collections.abc import Container, Sequence
from typing import Any

import torch

from .nodes import content_of
from .ownership import PLAIN, Owner, owner_of

CODE = (type, types.FunctionType, types.BuiltinFunctionType, types.ModuleType)
REFILLED = (list, dict, set, collections.deque)
FROZEN_DICTS: tuple[Any, ...] = (vars(builtins)["frozendict"],) if sys.version_info >= (3, 15) else ()
BOUND = (types.MethodType, functools.partial, property, staticmethod, classmethod)


class Walker:
    """Visits the objects that some roots lead to, each under the first path that reaches it.

    An object's class alone selects one of the `_add_…` methods, which gets the path, the object and a context that the subclass
    defines. Stored states name objects by their paths, so a subclass never changes its order or its spelling.

    objects: by path
    paths: by address, of the objects that a copy refers to instead of containing them
    cut_at: the path at which there were more than `objects_max`; nothing is visited after it
    """

    objects_max = 100_000
    is_depth_first = False
    tuple_entries_max: int | None = None
    bound_parts: tuple[str, ...] = ("__self__", "__func__", "func", "args", "keywords", "fget", "fset")

    def __init__(self) -> None:
        self.objects: dict[str, Any] = {}
        self.paths: dict[int, str] = {}
        self.cut_at: str | None = None
        self._waiting: collections.deque[tuple[str, Any, Any]] = collections.deque()

    def note(self, path: str, value: Any) -> None:
        """The object is not visited from now on."""
        self.objects[path], self.paths[id(value)] = value, path

    def _drain(self) -> None:
        waiting = self._waiting
        while waiting and self.cut_at is None:
            path, value, context = waiting.popleft()
            if id(value) in self.paths:
                continue
            adder = _adder_of(type(value))  # type: ignore[arg-type]
            if adder == "_add_value":
                self._add_value(path, value, context)
            elif len(self.objects) > self.objects_max:
                self.cut_at = path
            else:
                queued, admitted = len(waiting), self._admit(path, value, context)
                if admitted is not None:
                    getattr(self, adder)(admitted, value, context)
                if self.is_depth_first:
                    waiting.rotate(len(waiting) - queued)
        waiting.clear()

    def _enter(self, path: str, value: Any) -> None:
        """Visits a root that is noted already."""
        getattr(self, _adder_of(type(value)))(path, value, None)  # type: ignore[arg-type]

    def _admit(self, path: str, value: Any, context: Any) -> str | None:
        """The path under which an object that can change is entered; None if the object is not entered."""
        return path

    def _add_value(self, path: str, value: Any, context: Any) -> None:
        """Visits an immutable value, such as a number."""

    def _add_tuple(self, path: str, value: Any, context: Any) -> None:
        self._add_entries(path, tuple.__getitem__(value, slice(self.tuple_entries_max)), context)

    def _add_frozen_dict(self, path: str, value: Any, context: Any) -> None:
        items = itertools.islice(FROZEN_DICTS[0].items(value), self.tuple_entries_max)
        self._add_entries(path, [each for item in items for each in item], context, is_dict=True)

    def _add_container(self, path: str, container: Any, context: Any) -> None:
        self._add_entries(path, content_of(container), context, issubclass(type(container), dict))

    def _add_bound(self, path: str, value: Any, context: Any) -> None:
        """Visits a method, or another wrapper of Python's around a function."""
        self._waiting += [(f"{path}.{name}", getattr(value, name), None) for name in self.bound_parts if hasattr(value, name)]

    def _add_array(self, path: str, array: Any, context: Any) -> None:
        """Visits a tensor or a NumPy array."""

    def _add_code(self, path: str, code: Any, context: Any) -> None:
        """Visits a class, a function or a module."""

    def _add_object(self, path: str, value: Any, context: Any) -> None:
        """Visits an object of any other class."""

    def _add_entries(self, path: str, content: Sequence[Any], context: Any, is_dict: bool = False) -> None:
        """content: of a container, as from `nodes.content_of`"""
        if PLAIN.issuperset(map(type, content)):
            return
        items: Any = zip(map(self._spelled, content[::2], itertools.count()), content[1::2]) if is_dict else enumerate(content)
        self._waiting += [(f"{path}[{name}]", each, context) for name, each in items if type(each) not in PLAIN]

    def _spelled(self, key: Any, index: int) -> str:
        """A dict's key in a path. The `repr` of an object that is not plain may contain an address."""
        return repr(key) if type(key) in PLAIN else f"#{index}"


def unused(path: str, taken: Container[str]) -> str:
    """Two objects can have the same path, as two classes of one name do."""
    while path in taken:
        path += "'"
    return path


def is_numpys(kind: type) -> bool:
    """Whether this is the class of a NumPy array, including arrays of objects and memory maps."""
    return issubclass(kind, getattr(sys.modules.get("numpy"), "ndarray", ()))


@functools.lru_cache(maxsize=None)
def _adder_of(kind: type) -> str:
    """The name of the method of `Walker` that takes the objects of this class."""
    if owner_of(kind) is Owner.NONE:
        return "_add_value"
    if issubclass(kind, tuple):
        return "_add_tuple"
    if issubclass(kind, FROZEN_DICTS):
        return "_add_frozen_dict"
    if issubclass(kind, REFILLED):
        return "_add_container"
    if issubclass(kind, torch.Tensor) or is_numpys(kind):
        return "_add_array"
    if issubclass(kind, CODE):
        return "_add_code"
    return "_add_bound" if kind in BOUND else "_add_object"
