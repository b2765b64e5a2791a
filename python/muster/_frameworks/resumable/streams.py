"""Keeps the position of an iterator from which a loop fetches with `next`, such as a generator."""

from __future__ import annotations

import inspect
import types
from collections.abc import Iterator
from typing import Any

from ..._position.positions import DataPosition
from ..rewritten.passes import is_loader
from ..rewritten.repeating_code import only_repeats
from . import variables


def followed(iterator: Iterator[Any], position: DataPosition) -> Iterator[Any]:
    """Returns what the script fetches from now on, which begins at the restored position."""
    if isinstance(iterator, types.GeneratorType) and inspect.getgeneratorstate(iterator) == inspect.GEN_CREATED:
        loaders = {name: each for name, each in inspect.getgeneratorlocals(iterator).items() if is_loader(each)}
        if len(loaders) == 1 and iterator.gi_frame and only_repeats(iterator.gi_code):
            variables.assign(iterator.gi_frame, {name: _Passes(each, position) for name, each in loaders.items()})
            return iterator
    return _Stream(iterator, position.iterate(_Rest(iterator), 0))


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
    """Takes the place of any other iterator. A resume reads that again up to the position, and compares its items."""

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
    """An iterator's own `__iter__` may begin again."""

    def __init__(self, iterator: Iterator[Any]) -> None:
        self._iterator = iterator

    def __iter__(self) -> _Rest:
        return self

    def __next__(self) -> Any:
        return next(self._iterator)
