"""Generators that repeat a loader, such as `while True: yield from loader`, as iterators that can be pickled.

Python cannot copy a running generator. A generator that only passes batches on is restored by calling its function again, with
each finished pass empty.
"""

from __future__ import annotations

import gc
import inspect
import types
from collections.abc import Callable, Iterator
from typing import Any

from .passes import Pass, is_loader
from .repeating_code import only_repeats


class Repeater:
    """Takes the place of such a generator.

    begun: how many passes it has begun
    current: the last of those passes
    """

    def __init__(self, function: Any, arguments: dict[str, Any], begun: int = 0, current: Pass | None = None) -> None:
        self.function, self.arguments, self._begun, self._current = function, arguments, begun, current
        self._batches = function(**arguments)
        self._owed = begun  # passes that the new generator has yet to get past
        self._is_in_step = True  # each item was one batch of the current pass

    def __iter__(self) -> Repeater:
        return self

    def __next__(self) -> Any:
        before, count = self._current, self._current.count if self._current else 0
        outer, Pass.begins = Pass.begins, self._begins
        try:
            item = next(self._batches)
        finally:
            Pass.begins = outer
        if not self._current or self._current.count != (count if self._current is before else 0) + 1:
            self._is_in_step = False
        return item

    def close(self) -> None:
        self._batches.close()

    def _begins(self, begin: Callable[[], Pass]) -> Iterator[Any]:
        if self._owed and self._current:
            self._owed -= 1
            return iter(()) if self._owed else self._current
        if self._current and not self._current.finished:
            self._is_in_step = False
        self._begun, self._current = self._begun + 1, begin()
        return self._current

    def loaders(self) -> list[Any]:
        """The loaders that the function uses as globals or from its closure."""
        named = inspect.getclosurevars(self.function)
        return [each for each in (*named.nonlocals.values(), *named.globals.values()) if is_loader(each)]

    def __reduce__(self) -> tuple[Any, ...]:
        if not self._is_in_step:
            raise TypeError("its generator does not yield the batches of one loader at a time")
        return Repeater, (self.function, self.arguments, self._begun, self._current)


def adopted(value: Any) -> Any:
    """A `Repeater` for a generator that has not begun and only repeats a loader, also within `enumerate` or `zip`; else the value."""
    if type(value) in (enumerate, zip):
        kind, parts, *strict = value.__reduce__()
        inner = tuple(map(adopted, parts))
        return value if strict or all(one is other for one, other in zip(parts, inner)) else kind(*inner)
    if not isinstance(value, types.GeneratorType) or inspect.getgeneratorstate(value) != inspect.GEN_CREATED:
        return value
    code = value.gi_code
    functions = [each for each in gc.get_referents(value) if isinstance(each, types.FunctionType) and each.__code__ is code]
    if not functions or code.co_posonlyargcount or code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS) or not only_repeats(code):
        return value
    given = inspect.getgeneratorlocals(value)
    return Repeater(functions[0], {name: given[name] for name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]})


def adopt(values: dict[str, Any]) -> dict[str, Any]:
    """The replacements for a scope's generators, by name. A generator with two names stays, since they share its position."""
    generators = [each for each in values.values() if isinstance(each, types.GeneratorType)]
    replaced = {name: adopted(each) for name, each in values.items() if sum(each is other for other in generators) == 1}
    return {name: each for name, each in replaced.items() if each is not values[name]}
