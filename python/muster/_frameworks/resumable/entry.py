"""Dispatches each form in which a script calls `resumable` to the loops in `nesting`."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Iterator
from types import FrameType
from typing import Any

from ..._objects.ownership import is_iterator
from . import calls, nesting
from .items import Kept, unwrapped
from .plain import PlainLoops

NAME = "resumable"


def called(items: Iterable[Any] | None, caller: FrameType) -> Any:
    items = unwrapped(items)
    if items is None:
        nesting.turn(lambda objection: PlainLoops(caller, None, objection), caller)
        return True
    if not (calls.is_looped_over(caller) or calls.is_argument(caller) or is_iterator(type(items))):
        return Kept(items, _iterate_kept)
    followed = nesting.iterate(lambda objection: PlainLoops(caller, items, objection), NAME, items, 1, caller)
    return items if followed is None else followed


def _iterate_kept(items: Iterable[Any], asking: FrameType) -> Iterator[Any]:
    """A look at the first batch, as in `next(iter(loader))`, is no loop."""
    caller = asking
    while caller.f_back and caller.f_code.co_flags & inspect.CO_GENERATOR:  # such as tqdm's generator
        caller = caller.f_back
    if not calls.is_in_loop_head(caller):
        return iter(items)
    is_direct = calls.begins_loop(caller)
    followed = nesting.iterate(lambda objection: PlainLoops(caller, items, objection), NAME, items, 1, caller, is_direct)
    return iter(items) if followed is None else followed
