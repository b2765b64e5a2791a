"""The adapter for Hugging Face Trainer and its subclasses. Read `training` first.

In place, `TrainCall` enters Trainer's own `train()` in each process group. From memory, `TrainerSnapshots` has Trainer resume from a
snapshot. Both follow the loop through `LoopHooks`. The modules that import transformers are loaded at the first `train()`.
"""

from __future__ import annotations

from typing import Any, Callable

from ... import adapters
from ..._patching import Patches
from ..._recovery import rank
from . import own_checkpoints


class TrainerAdapter(adapters.Adapter):
    """Takes over `Trainer.train`."""

    follows = True

    def install(self) -> None:
        Patches().wrap(self.module.Trainer, "train", _train)
        if hasattr(self.module.Trainer, "floating_point_ops"):
            Patches().wrap(self.module.Trainer, "floating_point_ops", _floating_point_ops)
        if not own_checkpoints.lacking():
            rank.PATCHES.wrap(self.module.Trainer, "_save_checkpoint", own_checkpoints.logged_save)


def _floating_point_ops(plain: Callable[..., Any], trainer: Any, inputs: Any) -> Any:
    from .work import count

    flops = plain(trainer, inputs)
    count(trainer, inputs, flops)
    return flops


def _train(plain: Callable[..., Any], trainer: Any, resume_from_checkpoint: Any = None, trial: Any = None, *more: Any, **named: Any) -> Any:
    from .training import TrainerTraining

    training = TrainerTraining(trainer, lambda checkpoint: plain(trainer, checkpoint, trial, *more, **named), resume_from_checkpoint, trial)
    return training.run(training.train)
