"""Makes Trainer's loop begin at a position that is known only once model and optimizer are prepared."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any, Callable

from .patches import Patches

# Restores the state, and returns the epoch and the number of its steps that are done.
Restore = Callable[[], "tuple[int, int]"]


def resume(trainer: Any, patches: Patches, restore: Restore, loader: Callable[[], Any]) -> str | None:
    """Returns the `resume_from_checkpoint` to call `train()` with."""
    patches.mute(trainer, "_load_rng_state")
    patches.set(trainer.args, "ignore_data_skip", False)
    if hasattr(trainer, "_run_epoch"):
        _through_methods(trainer, patches, restore, loader)
        return None
    return _through_checkpoint(trainer, patches, restore)


def _through_methods(trainer: Any, patches: Patches, restore: Restore, loader: Callable[[], Any]) -> None:
    """transformers 5 asks for the position before it prepares the model, so the two change places."""

    def init_training_state(plain: Callable[..., Any], max_steps: int, *others: Any) -> tuple[int, int]:
        plain(max_steps, *others)
        prepared = trainer._prepare_for_training(max_steps, loader(), None)
        patches.set(trainer, "_prepare_for_training", lambda *_: prepared)
        epoch, steps = restore()
        return epoch, steps * trainer.args.gradient_accumulation_steps

    patches.wrap(trainer, "_init_training_state", init_training_state)
    patches.wrap(trainer, "_run_epoch", lambda plain, **named: plain(**{**named, "resume_from_checkpoint": "memory"}))


def _through_checkpoint(trainer: Any, patches: Patches, restore: Restore) -> str:
    """transformers 4 has its loop in one method, which takes the position only from a checkpoint. It gets an empty one."""
    folder = patches.enter_context(tempfile.TemporaryDirectory(prefix="muster-trainer-"))
    Path(folder, "trainer_state.json").write_text("{}")
    patches.mute(trainer, "_load_from_checkpoint", "_load_optimizer_and_scheduler", "compare_trainer_and_checkpoint_args")
    fresh = []

    def load_scaler(_: Any) -> None:
        fresh.append(trainer.state)  # the last call before the empty state replaces it

    def load_callback_state() -> None:
        trainer.state = fresh[0]
        epoch, steps = restore()
        trainer.state.global_step = _Position(trainer.state.global_step, epoch, steps)

    patches.set(trainer, "_load_scaler", load_scaler)
    patches.set(trainer, "_load_callback_state", load_callback_state)
    return folder


class _Position(int):
    """The global step, from which transformers 4 computes the position by division. That is wrong for streams, and at the end
    of an epoch it would leave out that epoch's evaluation."""

    epoch: int
    steps: int

    def __new__(cls, global_step: int, epoch: int, steps: int) -> _Position:  # noqa: PYI034, as Python 3.10 has no Self
        position = super().__new__(cls, global_step)
        position.epoch, position.steps = epoch, steps
        return position

    def __floordiv__(self, _: int) -> int:
        return self.epoch

    def __mod__(self, _: int) -> int:
        return self.steps
