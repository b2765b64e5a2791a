"""Where Trainer's loop stands: the part of its state that all ranks share and that is no tensor."""

from __future__ import annotations

import time
from typing import Any, NamedTuple

import torch

from ..._state import additions
from ..._state.layers import trainable
from ..._tensors.parts import DTensor

OF_THIS_RUN = ("is_local_process_zero", "is_world_process_zero", "max_steps", "num_train_epochs", "train_batch_size")
INTERVALS = ("logging_steps", "eval_steps", "save_steps")
SUMS = ("_total_loss_scalar", "_globalstep_last_logged")  # attributes of Trainer, and keys of the stored format


class Origin(NamedTuple):
    """Where the script's call of `train()` began: at 0, or at its own checkpoint. Trainer's closing metrics count from there."""

    step: int = 0
    tokens: int = 0

    @staticmethod
    def of(saved: dict[str, Any]) -> Origin:
        return Origin(*saved.get("origin", ()))


class Progress:
    """Saves plain data, which every release of transformers can load. Fields that a release has added keep their defaults.

    epoch, steps: the epoch of the last commit, and how many of its steps are done
    closed: that epoch's `on_epoch_end` is done, with the evaluation that follows
    step_end_due: the callbacks' `on_step_end` belongs to the tail and has not run
    grad_norm, learning_rate: the values of the last step, for its log line
    started: when training would have begun, had it never been stopped
    """

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self.epoch = self.steps = 0
        self.closed = self.step_end_due = False
        self.grad_norm: Any = None
        self.learning_rate: float | None = None
        self.started = time.time()
        self.origin = Origin()
        self._parameters: list[torch.Tensor] = []

    def watch(self) -> None:
        """The model is prepared."""
        self._parameters = list(self._trainer.model.parameters())

    def stepped(self, grad_norm: Any, learning_rate: float | None) -> None:
        self.steps += 1
        self.grad_norm, self.learning_rate = grad_norm.to_local() if isinstance(grad_norm, DTensor) else grad_norm, learning_rate

    def save(self) -> dict[str, Any]:
        trainer = self._trainer
        return {
            "position": (self.epoch, self.steps, self.closed, self.step_end_due),
            "last_step": (self.grad_norm, self.learning_rate),
            "seconds": time.time() - self.started,
            "origin": tuple(self.origin),
            "state": vars(trainer.state),
            "control": vars(trainer.control),
            "sums": {name: getattr(trainer, name) for name in SUMS if hasattr(trainer, name)},
            "training": trainer.model.training,
            "requires_grad": trainable(self._parameters),
        }

    def load(self, saved: dict[str, Any], steps_per_epoch: int) -> None:
        """May be called again: callbacks change some of this state when an epoch begins."""
        trainer = self._trainer
        self.epoch, self.steps, self.closed, self.step_end_due = saved["position"]
        self.grad_norm, self.learning_rate = saved["last_step"]
        self.started, self.origin = time.time() - saved["seconds"], Origin.of(saved)
        state, control = trainer.state, trainer.control
        callbacks = {**state.stateful_callbacks, **saved["state"]["stateful_callbacks"]}  # `--resume` may have added one
        vars(state).update({name: value for name, value in saved["state"].items() if name not in OF_THIS_RUN + INTERVALS})
        state.stateful_callbacks = callbacks
        vars(control).update(saved["control"])
        vars(trainer).update({name: saved["sums"][name] for name in SUMS})
        trainer.model.train(saved["training"])  # TRL logs the metrics of the mode that the model is in
        additions.load_trainable(self._parameters, saved["requires_grad"])
        if state.global_step >= state.max_steps:
            control.should_training_stop = True
        elif state.global_step >= saved["state"]["max_steps"]:  # a finished run is resumed with more steps
            control.should_training_stop = False
            self.closed = self.closed and self.steps >= steps_per_epoch
