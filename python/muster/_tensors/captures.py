"""Keeps Muster's calls of CUDA out of the script's captures of graphs.

By default a capture fails if any thread registers memory, ends a registration or waits for an event.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

import torch

from .._patching import LASTING
from . import cuda_threads

_postponed: list[Callable[[], object]] = []
_is_watching = _is_capturing = False


def kinds() -> list[Any]:
    """`torch.cuda.graph`, `make_graphed_callables` and Inductor all end up in `capture_begin` and `capture_end` of these classes."""
    return [getattr(torch.cuda, "CUDAGraph", None), getattr(getattr(torch, "accelerator", None), "Graph", None)]


def watch() -> None:
    """Outside a capture."""
    global _is_watching
    if not _is_watching:
        _is_watching = True
        for kind in kinds():
            LASTING.wrap(kind, "capture_begin", _begin)
            LASTING.wrap(kind, "capture_end", _end)


def start(thread: threading.Thread) -> None:
    """Starts a thread that calls CUDA, between two steps. The next capture waits for its end."""
    watch()
    cuda_threads.start(thread)


def outside(call: Callable[[], object]) -> None:
    """Makes the call now, or when the capture has ended. A garbage collection can come at any time, and on any thread."""
    if _is_capturing:
        _postponed.append(call)
    else:
        call()


def _begin(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    global _is_capturing
    cuda_threads.join()
    begun = plain(*arguments, **named)
    _is_capturing = True
    return begun


def _end(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    global _is_capturing
    try:
        return plain(*arguments, **named)
    finally:
        _is_capturing = False
        while _postponed:
            _postponed.pop()()
