"""What the script does with the result of the call that it is making, as its byte code shows."""

from __future__ import annotations

import dis
import functools
from types import CodeType, FrameType


def is_kept(frame: FrameType) -> bool:
    return _operations(frame)[1].startswith(("STORE_", "RETURN_"))


def is_returned(frame: FrameType) -> bool:
    return _operations(frame)[1].startswith("RETURN_")


def is_looped_over(frame: FrameType) -> bool:
    """Whether the call stands directly after `in`."""
    return _operations(frame)[1] == "GET_ITER"


def begins_loop(frame: FrameType) -> bool:
    """Whether the frame makes no call, but asks for the iterator of a `for` loop."""
    return _operations(frame)[0] == "GET_ITER"


def is_in_loop_head(frame: FrameType) -> bool:
    """Whether a loop gets or advances its iterator, or is about to."""
    return any("ITER" in each for each in _operations(frame))


def is_argument(frame: FrameType) -> bool:
    """Whether the result goes into a further call at once, as in `next(iter(loader))`."""
    return _operations(frame)[1].startswith(("CALL", "PRECALL"))


def leaves_loop(frame: FrameType) -> bool:
    """Whether the frame drops a loop's iterator at a `break` or a `return`, and not because of an exception."""
    return _operations(frame)[0] in ("POP_TOP", "POP_ITER")


def _operations(frame: FrameType) -> tuple[str, str]:
    return _operations_at(frame.f_code, frame.f_lasti)


@functools.lru_cache(maxsize=None)
def _operations_at(code: CodeType, offset: int) -> tuple[str, str]:
    """Returns the current operation and the next one. Python 3.11 may make a call in the `PRECALL` before its `CALL`."""
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    begun = sum(each.offset <= offset for each in instructions)
    begun += instructions[begun - 1].opname == "PRECALL"
    return instructions[begun - 1].opname, instructions[begun].opname if begun < len(instructions) else ""
