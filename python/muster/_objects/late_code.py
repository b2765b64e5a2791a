"""Finds the script's code between a step's last backward pass and its commit. It reads byte code, and so never runs in a step."""

from __future__ import annotations

import dis
import functools
import inspect
import itertools
import re
import sys
import types
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from .._state.unfinished import LateCode
from .ownership import declared_stateless, is_installed

LASTING_WORK = re.compile(r"save|dump|export|checkpoint|^generate|^eval|^validat", re.IGNORECASE)


def of_hooks(owners: Iterable[Any], hooks: Sequence[str], *frameworks: str) -> list[LateCode]:
    """The methods with these names, unless one of these packages defines them. One that is set on the object may wrap its class's."""
    found, stock = [], tuple(f"{each}." for each in (*frameworks, "muster"))
    for owner, hook in itertools.product(owners, hooks):
        functions = [function_of(inspect.getattr_static(each, hook, None)) for each in (type(owner), owner)]
        own = {each for each in functions if each and not f"{each.__module__}.".startswith(stock) and not _is_stateless(owner, each)}
        if own:
            is_conditional = any(_calls_after_branch(code) for function in own for code in reached(function, type(owner)))
            found.append(LateCode(f"{type(owner).__name__}.{hook}", is_conditional))
    return found


def of_loop(train: Any) -> list[LateCode]:
    """What a training function saves or evaluates after `.step` in some iterations. Nearly all loops print there, which does not count."""
    function = function_of(train)
    if function is None:
        return []
    instructions = list(dis.get_instructions(function.__code__))
    names: set[str] = set()
    for at, update in enumerate(instructions):
        if update.argval == "step" and _loads_method(update):
            ends = [each.argval for each in instructions[:at] if each.opname == "FOR_ITER" and each.argval > update.offset]
            rest = [each for each in instructions[at:] if ends and each.offset < min(ends)]
            loaded = [each.argval for each in _after_branch(rest) if each.opname.startswith("LOAD_") and each.opname != "LOAD_CONST"]
            names.update(name for name in loaded if isinstance(name, str) and LASTING_WORK.search(name))
    return [LateCode(name, is_conditional=True) for name in sorted(names)]


def has_read_step(frame: types.FrameType) -> bool:
    """Whether the function reads `run.step`, or another attribute of that name, above the line that it is running."""
    earlier = itertools.takewhile(lambda each: each.offset < frame.f_lasti, dis.get_instructions(frame.f_code))
    return any(each.opname == "LOAD_ATTR" and each.argval == "step" and not _loads_method(each) for each in earlier)


def _loads_method(instruction: dis.Instruction) -> bool:
    """Tells `optimizer.step()` from `run.step`."""
    if sys.version_info < (3, 12):
        return instruction.opname == "LOAD_METHOD"
    return instruction.opname == "LOAD_ATTR" and bool((instruction.arg or 0) & 1)


def function_of(value: Any) -> types.FunctionType | None:
    """Without its binding and its decorators."""
    value = value.func if type(value) is functools.partial else value
    value = value.__func__ if type(value) in (types.MethodType, staticmethod, classmethod) else value
    value = inspect.unwrap(value) if type(value) is types.FunctionType else None
    return value if type(value) is types.FunctionType else None


def _is_stateless(*values: Any) -> bool:
    return any(value is each for value in values for each in declared_stateless)


def reached(hook: types.FunctionType, kind: type) -> Iterator[types.CodeType]:
    """Its code, and that of the functions in its module and of the script's methods of its class that it names."""
    waiting, seen = [hook], {hook}
    while waiting:
        function = waiting.pop()
        code = function.__code__
        yield code
        methods = [function_of(inspect.getattr_static(kind, name, None)) for name in code.co_names]
        others = [function_of(function.__globals__.get(name)) for name in code.co_names]
        own = {each for each in methods if each and not is_installed(each.__code__.co_filename)}
        own.update(each for each in (*methods, *others) if each and each.__globals__ is function.__globals__)
        waiting += own - seen
        seen |= own


def _calls_after_branch(code: types.CodeType) -> bool:
    return any(each.opname.startswith("CALL") and "INTRINSIC" not in each.opname for each in _after_branch(dis.get_instructions(code)))


def _after_branch(instructions: Iterable[dis.Instruction]) -> Iterator[dis.Instruction]:
    """The instructions after the first conditional jump. The jump by which `with` swallows an exception does not count."""
    has_branched, former = False, ""
    for each in instructions:
        if has_branched:
            yield each
        has_branched = has_branched or ("JUMP" in each.opname and "_IF_" in each.opname and former != "WITH_EXCEPT_START")
        former = former if each.opname in ("TO_BOOL", "EXTENDED_ARG") else each.opname
