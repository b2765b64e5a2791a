"""Copies of `itertools.count` and `itertools.repeat`, which Python no longer pickles from 3.14 on. Loops count their epochs with them."""

from __future__ import annotations

import ast
import gc
import itertools
import operator
from typing import Any

KINDS = (itertools.count, itertools.repeat)


def reduced(iterator: Any) -> tuple[Any, ...]:
    """As `__reduce__`, for one of these kinds."""
    if type(iterator) is itertools.count:  # only its text shows the position, as `count(5, 2)`
        return itertools.count, tuple(ast.literal_eval(f"[{repr(iterator)[len('count(') : -1]}]"))
    element, times = gc.get_referents(iterator)[-1], operator.length_hint(iterator, -1)
    return itertools.repeat, (element,) if times < 0 else (element, times)
