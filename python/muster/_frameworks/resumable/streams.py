"""Keeps the position of an iterator from which a loop fetches with `next`, such as a generator."""

from __future__ import annotations

import copy
import inspect
import itertools
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ..._position.draws import parts_of
from ..._position.positions import COUNTERS, DataPosition
from ...adapters._snapshots import Snapshots
from ..rewritten.passes import is_loader
from ..rewritten.repeating_code import only_repeats
from . import variables


class Streams:
    """The iterators of one training that exist when its loop begins.

    A wrapped inner loop may read from one of them, and a resume reads that loop's pass again. The stream is then saved at the position
    that it had when the pass began.
    """

    def __init__(self) -> None:
        self._positions: dict[str, tuple[DataPosition, Any]] = {}  # by name, each with its state
        self._at_pass: dict[int, dict[str, Any]] = {}  # by the loop's depth, the states of the streams that its pass has read
        self._epochs: dict[str, list[Any]] = {}  # by name, as `epochs` in `_Rest`

    def follow(self, name: str, iterator: Iterator[Any], owner: Any, snapshots: Snapshots) -> Iterator[Any]:
        """Returns what the script fetches from now on, which begins at the restored position.

        owner: the loader that holds the iterator, or None"""
        position, saved = DataPosition(), snapshots.record.get("streams", {})
        state = position.state(snapshots.run)
        snapshots.run.register(**{name: state})
        self._positions[name], self._epochs[name] = (position, state.value), list(saved.get("epochs", {}).get(name, ()))
        if name in saved.get("at_pass", ()):
            state.value.load_state_dict(saved["at_pass"][name])
        elif name in snapshots.record.get("positions", ()):
            snapshots.resume_position(name)
        if isinstance(iterator, types.GeneratorType) and inspect.getgeneratorstate(iterator) == inspect.GEN_CREATED:
            loaders = {name: each for name, each in inspect.getgeneratorlocals(iterator).items() if is_loader(each)}
            if len(loaders) == 1 and iterator.gi_frame and only_repeats(iterator.gi_code):
                variables.assign(iterator.gi_frame, {name: _Passes(each, position) for name, each in loaders.items()})
                return iterator
        return _Stream(iterator, position.iterate(_Rest(iterator, owner, self._epochs[name]), 0))

    def watching(self, depth: int, begin: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Returns the items of a wrapped loop's pass, which `begin` opens."""
        if not self._positions:
            return begin()
        states = {name: copy.deepcopy(state.state_dict()) for name, (_, state) in self._positions.items()}
        read = self._at_pass[depth] = {}

        def watched(fetch: Callable[[], Any]) -> Any:
            before = {name: position.delivered() for name, (position, _) in self._positions.items()}
            result = fetch()
            read.update({name: states[name] for name, (position, _) in self._positions.items() if position.delivered() != before[name]})
            return result

        items, end = watched(begin), object()
        return itertools.takewhile(lambda item: item is not end, map(watched, itertools.repeat(lambda: next(items, end))))

    def state(self, depths: Sequence[int]) -> dict[str, Any]:
        """depths: the depths of the running loops whose pass a resume reads again"""
        at_pass = {name: each for depth in reversed(depths) for name, each in self._at_pass.get(depth, {}).items()}
        return {"at_pass": at_pass, "epochs": self._epochs}


class _Passes:
    """Takes the loader's place in a generator that only repeats it. The former epochs are empty, so a resume reads none of them."""

    def __init__(self, loader: Any, position: DataPosition) -> None:
        self._loader, self._position, self._epoch = loader, position, -1

    def __iter__(self) -> Iterator[Any]:
        self._epoch += 1
        return iter(()) if self._epoch < (self._position.epoch or 0) else self._position.iterate(self._loader, self._epoch)

    def __len__(self) -> int:
        return len(self._loader)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)


class _Stream:
    """Takes the place of any other iterator. A resume reads that iterator again up to the position, and compares its items."""

    def __init__(self, iterator: Iterator[Any], items: Iterator[Any]) -> None:
        self.__dict__.update(_iterator=iterator, _items=items)

    def __iter__(self) -> _Stream:
        return self

    def __next__(self) -> Any:
        return next(self._items)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._iterator, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._iterator, name, value)


class _Rest:
    """The remaining items of an iterator, whose own `__iter__` may begin again.

    owner: a loader whose iterator runs through all epochs, and reads ahead while the script calls `set_epoch`
    epochs: the counters of its samplers, from each fetch on at which they have changed. A resume sets them at the same fetches
    """

    def __init__(self, iterator: Iterator[Any], owner: Any, epochs: list[Any]) -> None:
        self._iterator, self._epochs, self._former, self._count = iterator, epochs, dict(epochs), 0
        self._values: list[int] = []
        self._counters = [(each, name) for path, each in parts_of(owner) for name in COUNTERS if path and type(each.get(name)) is int]

    def __iter__(self) -> _Rest:
        return self

    def __next__(self) -> Any:
        if self._counters:
            self._follow_epoch()
        self._count += 1
        return next(self._iterator)

    def _follow_epoch(self) -> None:
        if self._epochs and self._count <= self._epochs[-1][0]:
            self._values = self._former.get(self._count) or self._values
            for (attributes, name), value in zip(self._counters, self._values):
                attributes[name] = value
        else:
            values = [attributes[name] for attributes, name in self._counters]
            self._epochs += [] if self._epochs and self._epochs[-1][1] == values else [(self._count, values)]
