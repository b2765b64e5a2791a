"""The Python objects that can change. Each node knows its baseline, and none calls a method that the script has defined."""

from __future__ import annotations

import gc
import itertools
import pickle
import types
from collections.abc import Callable, Collection, Iterable, Mapping
from operator import is_, length_hint
from typing import Any

from .._state import records, rng
from .ownership import CONTAINERS, PLAIN, Owner, is_iterator, is_wiring, owner_of

SAMPLES = 64
SHADOW_DEPTH = 4


class Gone:
    """The value of a state slot that does not exist."""


UNCOPYABLE: Any = object()  # the value of a state slot that has changed in a way that cannot be recorded
WIRING: Any = object()  # in a baseline, for a value that belongs to the process


class Node:
    """The attributes tell a sweep when the node may have changed; a node that sets none of them is asked in each sweep.

    watched: a container whose references change whenever the node does
    fixed: keys that this container always has, and whose values do not count
    ignored: all keys of that container whose values do not count
    is_quiet: the node is usually data, and so is asked in turn with other quiet nodes, or when `versioned` or `sized` shows a change
    """

    watched: Any = None
    fixed: Collection[str] = ()
    ignored: Collection[str] = ()
    is_quiet = False
    versioned: Any = None  # a tensor
    sized: Any = None  # a container

    def changes(self, deep: bool) -> dict[Any, Any]:
        """The values of the state slots that differ from the baseline, by key.

        deep: the comparison may take long"""
        raise NotImplementedError

    def write(self, key: Any, value: Any) -> None:
        raise NotImplementedError

    def revert(self, key: Any) -> None:
        """Gives the state slot its value of the baseline. Raises LookupError if that value was not kept."""
        raise LookupError(key)

    def rebase(self) -> None:
        """A group begins. Only nodes that the group's set-up or `run.restore` may have changed take a new baseline."""


class Attributes(Node):
    """The attributes of an object, a class or a module.

    read: returns the attributes; a dict is also watched and written directly
    write: sets an attribute, or deletes it for `Gone`
    pinned: keys that are recorded even if they seem unchanged
    assigned: the names that the script's code assigns. Any other private flag says that a library has prepared its process
    """

    def __init__(self, read: Any, tracks: Callable[[Any], bool], write: Callable[[Any, Any], None] | None = None) -> None:
        self.watched = read if type(read) is dict else None
        self.read: Callable[[], Mapping[Any, Any]] = (lambda: read) if type(read) is dict else read
        self._tracks, self._write = tracks, write
        self.pinned: Collection[Any] = ()
        self.assigned: Collection[str] | None = None
        self.base = {key: value if type(value) in PLAIN or not is_wiring(value) else WIRING for key, value in self._tracked()}

    def _tracked(self) -> list[tuple[Any, Any]]:
        return [item for item in list(self.read().items()) if self._tracks(item[0])]

    def pin(self, key: Any) -> None:
        self.pinned, self.watched = {*self.pinned, key}, None

    def changes(self, deep: bool) -> dict[Any, Any]:
        now, base = dict(self._tracked()), self.base
        moved = {key: value for key, value in now.items() if not is_same(base.get(key, Gone), value)}
        changes = {key: value for key, value in moved.items() if not is_wiring(value)}
        if any(owner_of(type(value)) is Owner.PROCESS and base.get(key) is not WIRING for key, value in moved.items()):
            changes = {key: value for key, value in changes.items() if type(value) is not bool}  # such a flag marks the handle as open
        if self.assigned is not None:
            changes = {key: each for key, each in changes.items() if type(each) is not bool or key in self.assigned or str(key)[:1] != "_"}
        changes.update({key: Gone for key in base.keys() - now.keys() if base[key] is not WIRING and base[key] is not Gone})
        return {**changes, **{key: self.read()[key] for key in self.pinned if key in self.read()}}

    def write(self, key: Any, value: Any) -> None:
        values: Any = self.read()
        if value is Gone and key not in values:
            return
        if self._write:
            self._write(key, value)
        elif value is Gone:
            del values[key]
        else:
            values[key] = value

    def accept(self, key: Any) -> None:
        """The present value becomes the baseline's value."""
        self.base[key] = self.read().get(key, Gone)

    def revert(self, key: Any) -> None:
        if self.base.get(key) is not WIRING and key not in self.pinned:
            self.write(key, self.base.get(key, Gone))


class Container(Node):
    """One state slot, which is filled in place. The content of a dict is its keys and values in turn."""

    def __init__(self, container: Any, is_quiet: bool) -> None:
        self._container, self._kind = container, builtin_of(container)
        if type(container).__len__ is self._kind.__len__:
            self.is_quiet = is_quiet or self._kind is bytearray
            self.watched, self.sized = (None, container) if self.is_quiet else (container, None)
        self.is_pinned = False
        self.base: list[Any] = []
        self.base = list(self._content())

    def pin(self, key: Any) -> None:
        self.is_pinned, self.watched, self.is_quiet = True, None, False

    def _content(self) -> list[Any]:
        container, kind = self._container, self._kind
        if issubclass(kind, dict):
            return [part for item in map(self._unwired, list(kind.items(container))) for part in item]
        if kind is set and PLAIN.issuperset(map(type, set.__iter__(container))):
            return sorted(set.__iter__(container), key=repr)
        return container if type(container) is list else list(kind.__iter__(container))  # `copies` knows a growing list by its identity

    def _unwired(self, item: tuple[Any, Any]) -> tuple[Any, ...]:
        """If a library has put its wrapper in the place of a model, a new process keeps the model and wraps it itself."""
        if not is_wiring(item[1]):
            return item
        return next((each for each in zip(self.base[::2], self.base[1::2]) if is_same(each[0], item[0])), ())

    def changes(self, deep: bool) -> dict[Any, Any]:
        now = self._content()
        if not self.is_pinned and len(now) == len(self.base) and (all(map(is_, now, self.base)) or all(map(is_same, now, self.base))):
            return {}
        return {"": Content(now)}

    def write(self, key: Any, value: Any) -> None:
        container, kind = self._container, self._kind
        if issubclass(kind, dict):
            value = [*zip(value[::2], value[1::2]), *(item for item in kind.items(container) if is_wiring(item[1]))]
        refill(container, value)

    def revert(self, key: Any) -> None:
        self.write(key, self.base)


class Content:
    """The entries of a container. They are copied by value, although the container belongs to the baseline."""

    def __init__(self, entries: list[Any]) -> None:
        self.entries = entries


class LongContainer(Container):
    """Usually data. A sweep looks at its length and at samples, and a deep sweep at all entries. `Entries` looks inside the entries."""

    def __init__(self, container: Any) -> None:
        super().__init__(container, is_quiet=True)
        self._samples, self._has_moved = self._sampled(), False

    def _content(self) -> list[Any]:
        return self._container if type(self._container) is list else content_of(self._container)

    def _sampled(self) -> tuple[int, list[Any]]:
        size = self._kind.__len__(self._container)
        return size, list.__getitem__(self._container, slice(None, None, size // SAMPLES + 1)) if self._kind is list else []

    def changes(self, deep: bool) -> dict[Any, Any]:
        if not self._has_moved:
            size, samples = self._sampled()
            self._has_moved = size != self._samples[0] or not all(map(is_, samples, self._samples[1]))
        if deep and not self._has_moved:
            self._has_moved = not all(map(is_, self._content(), self.base))
        return {"": Content(self._content())} if self._has_moved else {}


class Structure(Node):
    """The layers within a trained layer, or a layer's hooks. The optimizer and the hooks' handles refer to them, so no copy would do."""

    def __init__(self, entries: dict[Any, Any], counts: Callable[[Any], bool]) -> None:
        self.watched, self._counts = entries, counts
        self.rebase()

    def _entries(self) -> list[Any]:
        return list(filter(self._counts, list(self.watched.values())))

    def changes(self, deep: bool) -> dict[Any, Any]:
        now = self._entries()
        return {} if len(now) == len(self._base) and all(map(is_, now, self._base)) else {"": UNCOPYABLE}

    def revert(self, key: Any) -> None:
        self.rebase()

    def rebase(self) -> None:
        self._base = self._entries()


class RandomState(Node):
    """A generator of random numbers."""

    def __init__(self, generator: Any) -> None:
        self._generator = rng.Generator(generator)
        self._base = self._state()

    def _state(self) -> bytes:
        return records.dumps(self._generator.state_dict())

    def changes(self, deep: bool) -> dict[Any, Any]:
        now = self._state()
        return {} if now == self._base else {"": now}

    def write(self, key: Any, value: Any) -> None:
        self._generator.load_state_dict(pickle.loads(value))

    def revert(self, key: Any) -> None:
        self.write(key, self._base)


class OpaqueIterator(Node):
    """An iterator that cannot be copied, such as a generator. Muster can only tell that it has moved."""

    def __init__(self, iterator: Any) -> None:
        self._iterator, self._has_moved = iterator, False
        self._base = _shadow(iterator, SHADOW_DEPTH)

    def changes(self, deep: bool) -> dict[Any, Any]:
        self._has_moved = self._has_moved or _shadow(self._iterator, SHADOW_DEPTH) != self._base
        return {"": UNCOPYABLE} if self._has_moved else {}


def _shadow(value: Any, depth: int) -> Any:
    kind = type(value)
    if kind in (list, dict):
        return len(value)
    if not depth or not is_iterator(kind):
        return repr(value) if kind in PLAIN else None
    frame = value.gi_frame if kind is types.GeneratorType else None
    attributes = attributes_of(value)
    parts: Iterable[Any] = gc.get_referents(value) if attributes is None else list(attributes.values())
    left: Any = length_hint(value) if kind.__module__ == "builtins" else None
    if kind.__module__ == "itertools":  # Python 3.14 cannot copy these. Their position is a C field, or a tuple that they refill.
        left = rng.memory_of(value), [list(map(id, each[:SAMPLES])) for each in parts if type(each) is tuple]
    return frame and frame.f_lasti, left, [_shadow(each, depth - 1) for each in parts]


def attributes_of(value: Any) -> dict[str, Any] | None:
    """As `vars`, without a call of the object's `__getattribute__`."""
    try:
        attributes = object.__getattribute__(value, "__dict__")
    except AttributeError:
        return None
    return attributes if type(attributes) is dict else None


def builtin_of(container: Any) -> Any:
    kind = type(container)
    return kind if kind in CONTAINERS else next(each for each in CONTAINERS if issubclass(kind, each))


def content_of(container: Any) -> list[Any]:
    """The entries, or the keys and values of a dict in turn, without a call of a subclass's methods. A tuple is accepted too."""
    if type(container) is list:
        return container.copy()
    kind: Any = tuple if issubclass(type(container), tuple) else builtin_of(container)
    return list(itertools.chain.from_iterable(kind.items(container)) if issubclass(kind, dict) else kind.__iter__(container))


def refill(container: Any, entries: Iterable[Any]) -> None:
    """Replaces the entries, or the items of a dict, without a call of a subclass's methods."""
    kind = builtin_of(container)
    kind.clear(container)
    if issubclass(kind, dict):
        for name, each in entries:
            kind.__setitem__(container, name, each)
    else:
        (kind.update if kind is set else kind.extend)(container, entries)


def is_same(one: Any, other: Any) -> bool:
    if one is other or type(one) is not type(other):
        return one is other
    if type(one) is types.MethodType:  # each access makes another method object
        return one.__func__ is other.__func__ and one.__self__ is other.__self__
    return type(one) in PLAIN and bool(one == other)
