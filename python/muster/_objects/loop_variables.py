"""The variables that a training function takes from outside: globals, closure variables and bound arguments."""

from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import types
from collections.abc import Iterator
from typing import Any, NamedTuple

from .late_code import function_of

SEEDING = frozenset({"seed", "manual_seed", "set_state", "setstate", "bit_generator"})


class Outer(NamedTuple):
    """The outer variables and the code of a function, and of the functions in its module that it names.

    values: with their names, which may repeat"""

    values: list[tuple[str, Any]]
    codes: list[types.CodeType]

    def seeded(self) -> set[str]:
        """The names whose seeding method the code takes, and the outer ones that it assigns to."""
        return {name for code in self.codes for name in _seeded(code)}


def of_loop(train: Any) -> Outer:
    function = function_of(train)
    if function is None:
        return Outer([], [])
    found = Outer(list(_bound(train, function).items()), [])
    waiting, seen = [function], {function}
    while waiting:
        each = waiting.pop()
        found.codes.extend(nested_codes(each.__code__))
        for name, value in named_by(each):
            found.values.append((name, value))
            callee = function_of(value)
            if callee and callee not in seen and callee.__globals__ is function.__globals__:
                seen.add(callee)
                waiting.append(callee)
    return found


def named_by(function: types.FunctionType) -> Iterator[tuple[str, Any]]:
    """Its closure variables and globals."""
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # not assigned yet
            yield name, cell.cell_contents
    for name in sorted({name for code in nested_codes(function.__code__) for name in code.co_names} & function.__globals__.keys()):
        yield name, function.__globals__[name]


def _bound(train: Any, function: types.FunctionType) -> dict[str, Any]:
    if type(train) is not functools.partial:
        return {}
    return {**dict(zip(function.__code__.co_varnames[inspect.ismethod(train.func) :], train.args)), **train.keywords}


def nested_codes(code: types.CodeType) -> Iterator[types.CodeType]:
    """This code, and that of the functions and classes within it."""
    yield code
    for each in code.co_consts:
        if isinstance(each, types.CodeType):
            yield from nested_codes(each)


def _seeded(code: types.CodeType) -> Iterator[str]:
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    for each, following in zip(instructions, instructions[1:]):
        name = each.argval[-1] if type(each.argval) is tuple and "FAST" in each.opname else each.argval  # two variables at once
        seeds = following.opname in ("LOAD_ATTR", "LOAD_METHOD") and following.argval in SEEDING
        if isinstance(name, str) and (seeds or each.opname == "STORE_GLOBAL" or (each.opname == "STORE_DEREF" and name in code.co_freevars)):
            yield name
