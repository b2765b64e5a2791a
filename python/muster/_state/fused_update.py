"""An update that is queued before it is known to be wanted. PyTorch's fused Adam changes nothing if its `found_inf` is 1 on the GPU."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any, NamedTuple

import torch

from .sharded_optimizer import step_hooks

# Fused SGD would be left with a momentum that is not initialized.
SKIPPING = (torch.optim.Adam, torch.optim.AdamW)
PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


class Condition(NamedTuple):
    """Under which an update is queued.

    skips: on the GPU, 1 or 0
    has_skipped: waits until the host knows that value
    conclude: follows it, and raises if the step must not update
    """

    skips: torch.Tensor
    has_skipped: Callable[[], bool]
    conclude: Callable[[], None]


class FusedUpdate:
    """The skippable fused update of one optimizer.

    step: its method. A skipped update may be repeated, so no code of the script may run within it
    """

    def __init__(self, optimizer: Any, step: Any) -> None:
        self._optimizer = optimizer
        self._is_known = type(optimizer) in SKIPPING and _is_known(step)
        self._sizes: list[int] = []  # of the parameter groups, when their devices were last looked at
        self._is_on_gpu = False
        self._condition: Condition | None = None
        self._overflow: torch.Tensor | None = None  # a gradient scaler's `found_inf`
        self._states = 0

    def is_skippable(self) -> bool:
        groups = self._optimizer.param_groups
        if not (self._is_known and all(group.get("fused") for group in groups)):
            return False
        sizes = [len(group["params"]) for group in groups]
        if sizes != self._sizes:
            self._sizes, self._is_on_gpu = sizes, all(p.is_cuda for group in groups for p in group["params"])
        return self._is_on_gpu and all(map(_is_known, step_hooks(self._optimizer)))

    def impose(self, condition: Condition) -> None:
        """On the update that follows."""
        optimizer, skips = self._optimizer, condition.skips
        self._condition, self._overflow, self._states = condition, getattr(optimizer, "found_inf", None), len(optimizer.state)
        optimizer.found_inf = skips if self._overflow is None else torch.maximum(self._overflow, skips)

    def lift(self) -> Condition | None:
        """The update has been queued. Returns the condition, if it had one."""
        condition, self._condition = self._condition, None
        if condition and self._overflow is None:
            del self._optimizer.found_inf
        elif condition:
            self._optimizer.found_inf, self._overflow = self._overflow, None
        return condition

    def undo(self) -> None:
        """Drops the states that a skipped update has made for parameters with their first gradient."""
        while len(self._optimizer.state) > self._states:
            self._optimizer.state.popitem()


def _is_known(step: Any) -> bool:
    """Whether the function and all that it wraps are PyTorch's or Muster's."""
    folders = PACKAGE, os.path.dirname(torch.optim.__file__) + os.sep
    while step is not None:
        if not (hasattr(step, "__code__") and step.__code__.co_filename.startswith(folders)):
            return False
        step = getattr(step, "__wrapped__", None)
    return True
