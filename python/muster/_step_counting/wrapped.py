"""Counts the updates of a loop that the script has wrapped in `muster.resumable`. All ranks get the same count."""

from __future__ import annotations

import weakref
from collections.abc import Iterable
from typing import Any, Callable

import torch

from .._in_place.step_loss import StepLoss
from .._patching import Patches
from .._tensors.parts import stored

current: Steps | None = None


class Steps:
    """Several optimizers that update in turn make one step.

    first: the step that the loop continues after
    optimizers: the optimizers that have updated
    accumulates: a backward pass has followed the last update
    loss: the newest step's loss, if the script has passed one to `backward`
    is_exact: the loop continues from a snapshot that this start of the run has taken, so a redone step must repeat its loss
    """

    def __init__(self) -> None:
        self.first = self.count = 0
        self.accumulates = self.is_exact = False
        self.loss: list[torch.Tensor] = []
        self._loss = StepLoss()
        self._scaled: tuple[Callable[[], Any], Any] = lambda: None, None  # a scaler's newest result, and the loss in it
        self.optimizers: weakref.WeakSet[Any] = weakref.WeakSet()
        self._updated: set[int] = set()
        self._since_backward: set[int] = set()  # the optimizers that have updated
        self._patches = Patches()

    def begin(self, step: int, scaling: Iterable[tuple[Any, str]] = ()) -> None:
        """scaling: further methods that take a loss and return it scaled, each as a class and a name"""
        global current
        current, self.first, self.count = self, step, step
        self._patches.wrap(torch.autograd, "backward", self._backward)
        for owner, name in ((torch.amp.GradScaler, "scale"), *scaling):
            self._patches.wrap(owner, name, self._scale)

    def end(self) -> None:
        global current
        current = None
        self._patches.close()

    def _scale(self, plain: Callable[..., Any], scaler: Any, outputs: Any) -> Any:
        scaled = plain(scaler, outputs)
        if torch.is_tensor(scaled):
            self._scaled = weakref.ref(scaled), outputs
        return scaled

    def _backward(self, plain: Callable[..., Any], tensors: Any, grad_tensors: Any = None, *more: Any, **named: Any) -> Any:
        self.accumulates = True
        self._since_backward.clear()
        (scaled, unscaled), self._scaled = self._scaled, (lambda: None, None)
        if grad_tensors is None and torch.is_tensor(tensors) and not (tensors.is_cuda and torch.cuda.is_current_stream_capturing()):
            self._loss.add(unscaled if scaled() is tensors else tensors)
        return plain(tensors, grad_tensors, *more, **named)

    def updated(self, optimizer: Any) -> bool:
        """Returns whether this update makes a step."""
        is_step = not self._updated or id(optimizer) in self._updated
        if is_step:
            self._updated.clear()
            self.count += 1
            self.loss = [stored(each) for each in [self._loss.value()] if each is not None]
        self._loss.clear()
        self._updated.add(id(optimizer))
        self._since_backward.add(id(optimizer))
        self.optimizers.add(optimizer)
        self.accumulates = False
        return is_step

    def has_used_gradients(self, optimizer: Any) -> bool:
        """Whether this optimizer has updated since the last backward pass. Some optimizers update less often than others."""
        return id(optimizer) in self._since_backward
