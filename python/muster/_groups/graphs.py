"""The CUDA graphs that this process has captured.

A graph keeps the communicators and the addresses that it was captured with, so its process cannot enter another group. Its
replays also bypass PyTorch's Python code, so nothing counts their collectives or sees their updates.
"""

from __future__ import annotations

import functools
import weakref
from collections.abc import Callable
from typing import Any

import torch

from .._patching import Patches
from .._tensors import captures

REASON = "the script captures CUDA graphs"
CAPTURE_ERRORS = ("stream is capturing", "during capture", "capturing stream", "during cuda graph capture")


class Graphs:
    """were_captured: by this process, at any time
    have_collectives: a graph may contain collectives
    """

    def __init__(self) -> None:
        self.were_captured = self.have_collectives = False
        self._patches: Patches | None = None
        self._issued_before: int | None = None
        self._communicating: weakref.WeakSet[Any] = weakref.WeakSet()

    def watch(self, issued: Callable[[], int | None], on_first: Callable[[], None]) -> None:
        """issued: returns the number of collectives so far, or None if that is unknown"""
        if self._patches is not None:
            return
        self._patches = Patches()
        for kind in captures.kinds():
            self._patches.wrap(kind, "capture_begin", functools.partial(self._begin, issued, on_first))
            self._patches.wrap(kind, "capture_end", functools.partial(self._end, issued))

    def _begin(self, issued: Callable[[], int | None], on_first: Callable[[], None], plain: Any, *arguments: Any, **named: Any) -> Any:
        if not self.were_captured:
            self.were_captured = True
            on_first()
        self._issued_before = issued()
        return plain(*arguments, **named)

    def _end(self, issued: Callable[[], int | None], plain: Any, graph: Any, *arguments: Any, **named: Any) -> Any:
        if self._issued_before is None or issued() != self._issued_before:
            self.have_collectives = True
            self._communicating.add(graph)
        return plain(graph, *arguments, **named)

    def release_communicators(self) -> None:
        """NCCL's abort returns only once all graphs with its collectives are destroyed."""
        for graph in list(self._communicating):
            graph.reset()
        self._communicating.clear()

    def have_failed_with(self, error: BaseException) -> bool:
        """Whether the error is CUDA's refusal of a call during a capture, such as a wait for the GPU."""
        return self.were_captured and any(sign in str(error).lower() for sign in CAPTURE_ERRORS)


GRAPHS = Graphs()


def is_capturing() -> bool:
    """Whether work on the current stream is recorded instead of run."""
    return bool(torch.cuda.is_initialized() and torch.cuda.is_current_stream_capturing())
