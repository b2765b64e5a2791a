"""How the training that is about to begin differs from a snapshot's. The master decides from this whether they are the same."""

from __future__ import annotations

import dis
import hashlib
import itertools
import os
import sys
import traceback
from collections.abc import Iterator
from types import FrameType
from typing import Any, NamedTuple

from .._objects.ownership import is_scripts
from .._recovery.dated import undated

STORES = ("STORE_FAST", "STORE_NAME", "STORE_DEREF", "STORE_GLOBAL")


class Call(NamedTuple):
    """Digests of the place from which the script starts a training. It is stored as a list.

    code: digest of the script's functions on the stack
    offsets: digest of the calls' offsets in that code
    turn: digest of the variables of the `for` loops around those calls
    """

    code: str
    offsets: str
    turn: str
    arguments: str

    @staticmethod
    def here() -> Call:
        frames = [frame for frame, _ in traceback.walk_stack(sys._getframe()) if is_scripts(frame.f_globals.get("__name__"))]
        turn = [_plain(frame.f_locals.get(name, frame.f_globals.get(name))) for frame in frames for name in _loop_variables(frame)]
        code, offsets = [frame.f_code.co_code for frame in frames], [frame.f_lasti for frame in frames]
        return Call(_digest(code), _digest(offsets), _digest(turn), _digest([undated(each) for each in sys.argv[1:]]))

    def turn_in_loop(self) -> str:
        """Returns `turn`; empty if no loop is around the call."""
        return "" if self.turn == _digest([]) else self.turn


def _loop_variables(frame: FrameType) -> Iterator[str]:
    """Reads the byte code, because the file may have been edited since it was compiled."""
    instructions = list(dis.get_instructions(frame.f_code))
    for at, loop in enumerate(instructions):
        if loop.opname == "FOR_ITER" and loop.offset < frame.f_lasti < loop.argval:
            for target in itertools.takewhile(lambda each: each.opname.startswith((*STORES, "UNPACK_")), instructions[at + 1 :]):
                names = target.argval if isinstance(target.argval, tuple) else (target.argval,)  # 3.13 fuses two instructions
                yield from names[: target.opname.count("STORE_")]


def _plain(value: Any) -> Any:
    """Other values may differ between processes."""
    if isinstance(value, (str, os.PathLike)):
        return undated(str(value))
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, (tuple, list)):
        return [_plain(each) for each in value[:16] if not isinstance(each, (tuple, list, dict))]
    return value if isinstance(value, (int, float)) else None


def _digest(value: Any) -> str:
    return hashlib.sha256(repr(value).encode(errors="replace")).hexdigest()[:16]
