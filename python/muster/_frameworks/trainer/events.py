"""Gives a `Training` the events of a Trainer whose ranks all restart after a failure, and ends a stopped run at a checkpoint.

It relies on public hooks, so it also serves releases and subclasses whose loop Muster does not know.
"""

from __future__ import annotations

import os
from typing import Any

from transformers import TrainerCallback

from ..._patching import Patches
from ..._recovery import rank, stop
from ...adapters._restarted import Restarted
from . import own_checkpoints
from .snapshots import TrainerSnapshots


class MusterCallback(TrainerCallback):
    """The last callback, so it sees what the other callbacks have decided."""

    def __init__(self, trainer: Any, level: Restarted, memory: TrainerSnapshots | None, trial: Any) -> None:
        self._trainer, self._level, self._memory, self._trial = trainer, level, memory, trial
        self._lacking = own_checkpoints.lacking()
        self._losses: list[Any] = []
        self._first_step = 0
        self._stopping = False

    @rank.tolerated("follow Trainer")
    def attach(self, patches: Patches) -> None:
        """Callbacks get the loss only every `logging_steps`, by default 500, so it is taken from `training_step`."""
        patches.wrap(self._trainer, "training_step", self._training_step)
        self._trainer.add_callback(self)
        patches.callback(self._trainer.pop_callback, self)
        if self._lacking and "MUSTER_FALLBACK_HOOKS" not in os.environ:  # under --elastic the driver has printed what is missing
            rank.say_for_all(f"{self._lacking}; a stop waits for the end of an evaluation, and a kill in a save may leave a torn checkpoint")

    def _training_step(self, plain: Any, *arguments: Any, **named: Any) -> Any:
        self._losses.append(plain(*arguments, **named))
        return self._losses[-1]

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._first_step = self._level.begin(state.global_step, state.max_steps)
        stop.enter()

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._level.begin_step()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        losses, self._losses, self._level.total = self._losses, [], state.max_steps
        self._level.commit_step(state.global_step, losses, args.train_batch_size * args.gradient_accumulation_steps * args.world_size, False)
        if stop.reached() and not control.should_training_stop:  # a finished training may export its model
            self._stops(control)
            control.should_save = True
            control.should_evaluate = False  # it could outlast the grace period
        if control.should_evaluate or control.should_save or control.should_training_stop or state.epoch % 1 == 0:
            self._level.begin_tail()

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._level.begin_tail()

    def on_prediction_step(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """A stop does not wait for the end of Trainer's own evaluation. A script's own evaluation may have swapped the weights."""
        self._level.begin_tail()
        stock = not self._lacking and getattr(self._trainer.evaluate, "__module__", "").startswith(("transformers.", "trl."))
        if control.should_evaluate and stock and state.global_step > self._first_step and stop.reached() and not control.should_training_stop:
            self._stops(control)
            self._trainer._save_checkpoint(self._trainer.model_wrapped, self._trial)
            self._trainer.callback_handler.on_save(args, state, control)

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if self._lacking:
            own_checkpoints.note(self._level.notes, self._trainer, self._trial)
        self._level.script_saves()
        if self._stopping:
            self._end(state.global_step)

    def _stops(self, control: Any) -> None:
        self._stopping = True
        if self._memory and not control.should_save:
            self._memory.avoid_gathering_save()

    def _end(self, step: int) -> None:
        self._stopping = False
        if self._memory and not stop.is_over():
            self._memory.save(last=True)
        stop.end(f"stopped after step {step}, which is saved in {own_checkpoints.folder_of_step(self._trainer, self._trial)}")
