"""The variables of running functions: reading and assigning them, and which of them the code may still read."""

from __future__ import annotations

import collections
import ctypes
import dis
import functools
import re
import sys
import time
from types import CodeType, FrameType
from typing import Any

JUMPS = frozenset((*dis.hasjrel, *dis.hasjabs))
NO_FALL_THROUGH = ("JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_ABSOLUTE", "RETURN_VALUE", "RETURN_CONST", "RAISE_VARARGS", "RERAISE")
ACCESS = re.compile(r"(LOAD|STORE|DELETE)_(?:FAST|NAME|GLOBAL)")  # some instructions make two accesses
IS_COPIED = sys.version_info < (3, 13)  # `f_locals` of a function is a copy that its frame keeps
RECENT_SECONDS = 30 * 86400  # a spare may have read the clock long before its loop begins
IMPORTED_NS = time.monotonic_ns()


def is_module(frame: FrameType) -> bool:
    return frame.f_code.co_name == "<module>"


def read(frame: FrameType) -> dict[str, Any]:
    values = dict(frame.f_locals)
    if IS_COPIED and not is_module(frame):
        frame.f_locals.clear()  # it would keep a step's activations until the next snapshot
    return {name: value for name, value in values.items() if not name.startswith("__")}


def is_reading_of_clock(value: Any) -> bool:
    """Such an integer grows from one start to the next, like a counter that the script has loaded from a checkpoint."""
    if type(value) is not int or value.bit_length() > 64:
        return False
    is_monotonic = max(IMPORTED_NS - 60 * 10**9, 10**9) <= value <= time.monotonic_ns()
    return is_monotonic or any(abs(value / per_second - time.time()) < RECENT_SECONDS for per_second in (1, 1e3, 1e6, 1e9))


def assign(frame: FrameType, values: dict[str, Any]) -> None:
    frame.f_locals.update(values)
    if IS_COPIED and not is_module(frame):
        ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(frame), 0)
        frame.f_locals.clear()


def live(frame: FrameType) -> dict[str, Any]:
    """The variables that may be read before they are assigned again. A step's outputs are usually not among them."""
    names = _live_at(frame.f_code, frame.f_lasti)
    return {name: value for name, value in read(frame).items() if name in names}


@functools.lru_cache(maxsize=None)
def _live_at(code: CodeType, offset: int) -> frozenset[str]:
    instructions = list(dis.get_instructions(code))
    following, accesses = _successors(code, instructions), [_accesses(each) for each in instructions]
    before: list[frozenset[str]] = [frozenset()] * len(instructions)
    has_grown = True
    while has_grown:
        has_grown = False
        for at in reversed(range(len(instructions))):
            names = frozenset().union(*(before[each] for each in following[at]))
            for kind, name in reversed(accesses[at]):
                names = names - {name} if kind == "STORE" else names | {name}
            has_grown, before[at] = has_grown or names != before[at], names
    here = max(at for at, each in enumerate(instructions) if each.offset <= offset)
    return before[here].union(code.co_cellvars, code.co_freevars, _globals_of_functions(code) if code.co_name == "<module>" else ())


@functools.lru_cache(maxsize=None)
def used_between(code: CodeType, first: int, last: int) -> frozenset[str]:
    """Returns the variables that the instructions between two offsets read or assign."""
    return frozenset(name for each in dis.get_instructions(code) if first < each.offset <= last for _, name in _accesses(each))


@functools.lru_cache(maxsize=None)
def reassigned_before(code: CodeType, offset: int) -> frozenset[str]:
    """Returns the variables that several instructions before the offset assign."""
    stored = [name for each in dis.get_instructions(code) if each.offset < offset for kind, name in _accesses(each) if kind == "STORE"]
    return frozenset(name for name, count in collections.Counter(stored).items() if count > 1)


def _accesses(instruction: dis.Instruction) -> list[tuple[str, str]]:
    kinds = ACCESS.findall(instruction.opname)
    return list(zip(kinds, instruction.argval if len(kinds) > 1 else [instruction.argval]))


def _successors(code: CodeType, instructions: list[dis.Instruction]) -> list[list[int]]:
    index = {each.offset: at for at, each in enumerate(instructions)}
    handlers = getattr(dis.Bytecode(code), "exception_entries", ())  # before Python 3.11, a jump leads to each handler
    successors = []
    for at, each in enumerate(instructions):
        targets = [each.argval] if each.opcode in JUMPS else []
        targets += [handler.target for handler in handlers if handler.start <= each.offset < handler.end]
        falls_through = at + 1 < len(instructions) and not each.opname.startswith(NO_FALL_THROUGH)
        successors.append([index[target] for target in targets] + [at + 1] * falls_through)
    return successors


def _globals_of_functions(code: CodeType) -> set[str]:
    inner = [each for each in code.co_consts if isinstance(each, CodeType)]
    names = {each.argval for one in inner for each in dis.get_instructions(one) if each.opname in ("LOAD_GLOBAL", "LOAD_NAME")}
    return names.union(*map(_globals_of_functions, inner))
