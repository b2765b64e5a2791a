"""What the optimizers of this folder have in common."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch


def check(**numbers: tuple[float, float]) -> None:
    """Each: a value, and the one that it has to stay below; all are at least 0."""
    for name, (value, limit) in numbers.items():
        if not 0 <= value < limit:
            raise ValueError(f"{name}={value} is not in [0, {limit})")


class Stepwise(torch.optim.Optimizer):
    """Updates one tensor after the other, each from its own gradient."""

    # What it keeps for each element, all 0 at first.
    kept: tuple[str, ...] = ()

    @torch.no_grad()
    def step(self, closure: Callable[[], Any] | None = None) -> Any:  # type: ignore[override]
        """closure: computes the gradients, and returns the loss, which is returned."""
        loss = None
        if closure is not None:
            with torch.enable_grad():
                loss = closure()
        for group in self.param_groups:
            for parameter in group["params"]:
                if parameter.grad is not None:
                    self._one(parameter, group)
        return loss

    def _one(self, parameter: torch.Tensor, group: dict[str, Any]) -> None:
        gradient = parameter.grad
        assert gradient is not None
        if gradient.is_sparse:
            raise RuntimeError(f"{type(self).__name__} does not support sparse gradients; use torch.optim.SparseAdam")
        state = self.state[parameter]
        if not state:
            state["step"] = torch.tensor(0.0)
            for name in self.kept:
                state[name] = torch.zeros_like(parameter, memory_format=torch.preserve_format)
        state["step"] += 1
        self._update(parameter, gradient, state, group, int(state["step"]))

    def _update(
        self, parameter: torch.Tensor, gradient: torch.Tensor, state: dict[str, Any], group: dict[str, Any], number: int
    ) -> None:
        """number: of the step, from 1. With a learning rate of 0 the parameter stays as it is."""
        raise NotImplementedError
