"""Counts the updates of a loop that the script has wrapped in `muster.resumable`. All ranks get the same count."""

from __future__ import annotations

import weakref
from typing import Any, Callable

import torch

from .._patching import Patches

current: Steps | None = None


class Steps:
    """Several optimizers that update in turn make one step.

    first: the step that the loop continues after
    optimizers: those that have updated
    accumulates: a backward pass has followed the last update
    """

    def __init__(self) -> None:
        self.first = self.count = 0
        self.accumulates = False
        self.optimizers: weakref.WeakSet[Any] = weakref.WeakSet()
        self._updated: set[int] = set()
        self._since_backward: set[int] = set()  # the optimizers that have updated
        self._patches = Patches()

    def begin(self, step: int) -> None:
        global current
        current, self.first, self.count = self, step, step
        self._patches.wrap(torch.autograd, "backward", self._backward)

    def end(self) -> None:
        global current
        current = None
        self._patches.close()

    def _backward(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self.accumulates = True
        self._since_backward.clear()
        return plain(*arguments, **named)

    def updated(self, optimizer: Any) -> None:
        if not self._updated or id(optimizer) in self._updated:
            self._updated.clear()
            self.count += 1
        self._updated.add(id(optimizer))
        self._since_backward.add(id(optimizer))
        self.optimizers.add(optimizer)
        self.accumulates = False

    def has_used_gradients(self, optimizer: Any) -> bool:
        """Whether this optimizer has updated since the last backward pass. Some update less often than others."""
        return id(optimizer) in self._since_backward
