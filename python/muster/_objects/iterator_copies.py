"""Copies of the iterators of `itertools` that loops count with. From 3.14 on, Python no longer pickles them."""

from __future__ import annotations

import ctypes
import functools
import gc
import itertools
import operator
import pickle
import sys
from typing import Any

KINDS = (itertools.count, itertools.repeat, itertools.islice) if sys.version_info >= (3, 14) else ()


def reduced(iterator: Any) -> tuple[Any, ...]:
    """As `__reduce__`, for one of the `KINDS`."""
    held = gc.get_referents(iterator)[1:]  # the first is its class
    if type(iterator) is itertools.count:
        # A `count` holds its next number and its step. If it counts a small integer up by 1, only its repr shows the number, as `count(5)`.
        return itertools.count, (*held,) if len(held) == 2 else (int(repr(iterator)[len("count(") : -1]),)
    if type(iterator) is itertools.repeat:
        times = operator.length_hint(iterator, -1)
        return itertools.repeat, (*held,) if times < 0 else (*held, times)
    if not _is_readable():
        raise pickle.PicklingError("this Python does not show the position of an `itertools.islice`")
    following, stop, step, taken = _fields(iterator)
    return itertools.islice, (*held, following - taken, None if stop < 0 else stop - taken, step) if held else ((), 0)


def _fields(sliced: Any) -> list[int]:
    """The last four C fields of an `islice`: the index of its next item, its stop, its step, and how many items it has taken."""
    fields = ctypes.c_ssize_t * 4
    return list(fields.from_address(id(sliced) + type(sliced).__basicsize__ - ctypes.sizeof(fields)))


@functools.lru_cache(maxsize=None)
def _is_readable() -> bool:
    probe = itertools.islice(range(99), 2, 17, 5)
    next(probe)
    return _fields(probe) == [7, 17, 5, 3]
