"""Finds the random number generators that a training function takes from outside: globals, closure variables, bound arguments.

They outlive a recovery on the surviving ranks only, and have no `state_dict` that would lead a user to pass them to `run.restore`.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import random
import types
from collections.abc import Iterator
from typing import Any

from .._state.rng import is_generator
from .late_code import function_of

SEEDING = frozenset({"seed", "manual_seed", "set_state", "setstate", "bit_generator"})


def of_loop(train: Any) -> dict[str, Any]:
    """By name. A generator that the script seeds or replaces by itself is left to the script."""
    function = function_of(train)
    if function is None:
        return {}
    found = {name: value for name, value in _bound(train, function).items() if _has_state(value)}
    waiting, seen, codes = [function], {function}, []
    while waiting:
        each = waiting.pop()
        nested = list(_nested(each.__code__))
        codes += nested
        for name, value in _outer(each, nested):
            callee = function_of(value)
            if _has_state(value):
                found.setdefault(name, value)
            elif callee and callee not in seen and callee.__globals__ is function.__globals__:
                seen.add(callee)
                waiting.append(callee)
    seeded = [found[name] for code in codes if found for name in _seeded(code) if name in found]
    return {name: value for name, value in found.items() if not any(value is each for each in seeded)}


def _has_state(value: Any) -> bool:
    return is_generator(value) and not issubclass(type(value), random.SystemRandom)


def _bound(train: Any, function: types.FunctionType) -> dict[str, Any]:
    if type(train) is not functools.partial:
        return {}
    return {**dict(zip(function.__code__.co_varnames[inspect.ismethod(train.func) :], train.args)), **train.keywords}


def _nested(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for each in code.co_consts:
        if isinstance(each, types.CodeType):
            yield from _nested(each)


def _outer(function: types.FunctionType, codes: list[types.CodeType]) -> Iterator[tuple[str, Any]]:
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # not assigned yet
            yield name, cell.cell_contents
    for name in sorted({name for code in codes for name in code.co_names} & function.__globals__.keys()):
        yield name, function.__globals__[name]


def _seeded(code: types.CodeType) -> Iterator[str]:
    """The names that this code assigns to, or whose seeding method it takes."""
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    for each, following in zip(instructions, instructions[1:]):
        name = each.argval[-1] if type(each.argval) is tuple and "FAST" in each.opname else each.argval  # two variables at once
        seeds = following.opname in ("LOAD_ATTR", "LOAD_METHOD") and following.argval in SEEDING
        if isinstance(name, str) and (seeds or each.opname == "STORE_GLOBAL" or (each.opname == "STORE_DEREF" and name in code.co_freevars)):
            yield name
