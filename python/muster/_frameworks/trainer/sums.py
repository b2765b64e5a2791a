"""What each rank adds up between two log lines."""

from __future__ import annotations

import ctypes
import math
from typing import Any, Callable

import torch

from ..._tensors import readback


class RankSums:
    """The running loss and the floating-point operations.

    Trainer counts a micro-batch after its backward pass, when the other ranks can already complete the step without this
    one. These sums have it before, so that the record that Muster takes in the backward pass is final.

    marks: for `objects.load_attributes`, after a restore
    """

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._count = trainer.floating_point_ops
        self._loss = self._step_loss = self.operations = self._counted = 0.0
        self._losses: list[torch.Tensor] = []  # read late: reading one waits for the GPU
        self._ahead: torch.Tensor | None = None  # of the backward pass that is running
        self.marks: dict[Any, bytes] | None = None

    def training_step(self, plain: Callable[..., Any], model: Any, inputs: Any, *arguments: Any, **named: Any) -> Any:
        self._counted = self._count(inputs)
        self.operations += float(self._counted)
        loss = plain(model, inputs, *arguments, **named)
        self._ahead = None
        self._losses.append(readback.begin(loss.detach()))
        return loss

    def floating_point_ops(self, _: Any) -> float:
        """Returns the operation count of the last micro-batch, without walking the model's parameters again."""
        return self._counted

    def backward(self, plain: Callable[..., Any], loss: torch.Tensor, **named: Any) -> Any:
        self._ahead = readback.begin(loss.detach())
        return plain(loss, **named)

    def loss(self) -> float:
        """With the bits of Trainer's sum."""
        for each in map(float, map(readback.read, self._losses)):
            self._loss, self._step_loss = self._added(each), self._step_loss + each
        self._losses = []
        return self._loss if self._ahead is None else self._added(float(readback.read(self._ahead)))

    def step_loss(self) -> float:
        self.loss()
        return self._step_loss

    def take_step_loss(self) -> float:
        loss, self._step_loss = self.step_loss(), 0.0
        return loss

    def follow(self, running_loss: torch.Tensor) -> None:
        """After a tail, which may have logged the sums and reset them."""
        self._loss, self.operations = running_loss.item(), self._trainer.current_flos

    def _added(self, loss: float) -> float:
        trainer = self._trainer
        if not math.isfinite(loss) and trainer.args.logging_nan_inf_filter:
            loss = ctypes.c_float(self._loss / (1 + trainer.state.global_step - trainer._globalstep_last_logged)).value
        return ctypes.c_float(self._loss + loss).value

    def state_dict(self) -> dict[str, Any]:
        return {"loss": self.loss(), "operations": float(self.operations)}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._loss, self.operations, self.marks = state["loss"], state["operations"], state.get("marks")

    def resize(self, states: list[dict[str, Any]]) -> dict[str, Any]:
        """Trainer logs the mean of the ranks' losses, and the sum of their operations."""
        loss, operations = (sum(state[name] for state in states) for name in ("loss", "operations"))
        return {"loss": loss / len(states), "operations": operations / self._trainer.args.world_size}
