"""Thousands of objects made or looked at in one go."""

from __future__ import annotations

import atexit
import contextlib
import gc
from collections.abc import Callable, Iterator

RARER = 30

_loading = contextlib.ExitStack()


@contextlib.contextmanager
def without_collector() -> Iterator[None]:
    """None of them is garbage, but Python looks for that with every 700: half of the time that a state of
    24,000 tensors takes."""
    runs = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if runs:
            gc.enable()


@contextlib.contextmanager
def while_importing() -> Iterator[None]:
    """Collections would take a sixth of PyTorch's import. What it has made goes straight to the oldest generation."""
    with without_collector():
        yield
        if not gc.get_freeze_count():  # else the script or the preload parent relies on that
            gc.freeze()
            gc.unfreeze()


@contextlib.contextmanager
def while_loading() -> Iterator[None]:
    """Makes full collections rare: while frameworks are imported, each looks at all that has been loaded, and finds little."""
    young, middle, old = gc.get_threshold()
    gc.set_threshold(young, middle, old * RARER)
    try:
        yield
    finally:
        young, middle, now = gc.get_threshold()
        if now == old * RARER:  # else the script has chosen its own
            gc.set_threshold(young, middle, old)


def begin_loading(is_worker: Callable[[], bool]) -> None:
    """As `while_loading`, until `keep`, which only a worker calls. The preload parent has no collector, and must not read a rank's
    variables."""
    if gc.isenabled() and is_worker():
        _loading.enter_context(while_loading())


def end_loading() -> None:
    _loading.close()


def keep() -> None:
    """What is there now stays, PyTorch above all: a collection does not look at it any more, which would take
    140 ms of a processor whenever a group ends. The interpreter's last collection does, so that destructors run and
    nanobind reports no leaks."""
    end_loading()
    gc.collect(1)  # what has just become garbage
    gc.freeze()
    atexit.unregister(gc.unfreeze)
    atexit.register(gc.unfreeze)


def release() -> None:
    """Undoes `keep`, which has also frozen the script's model: an object in a cycle would never be freed."""
    gc.unfreeze()
