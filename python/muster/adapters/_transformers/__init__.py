"""Recovery in place for Hugging Face Trainer and its subclasses.

`TrainCall` enters Trainer's own `train()` in each process group, and `TrainingLoop` follows the loop through hooks on that one
Trainer. The modules that import transformers are loaded at the first `train()`.
"""

from __future__ import annotations

import functools
from typing import Any

from ... import adapters
from . import support


class TrainerAdapter(adapters.Adapter):
    """Takes over `Trainer.train`."""

    def check(self) -> str | None:
        return support.lacking(self.module)

    def install(self) -> None:
        plain = self.module.Trainer.train

        @functools.wraps(plain)
        def train(trainer: Any, resume_from_checkpoint: Any = None, trial: Any = None, *arguments: Any, **named: Any) -> Any:
            def train_from(checkpoint: Any) -> Any:
                return plain(trainer, checkpoint, trial, *arguments, **named)

            if adapters.active():
                reason = support.unsupported(trainer, trial)
                if reason is None:
                    from .call import TrainCall

                    return TrainCall(trainer, train_from, resume_from_checkpoint).run()
                adapters.restart_as_whole(reason)  # it has wrapped this method in the hooks that show progress
                return self.module.Trainer.train(trainer, resume_from_checkpoint, trial, *arguments, **named)
            as_written = functools.partial(train_from, resume_from_checkpoint)
            return adapters.train(lambda _: as_written(), as_written)

        self.module.Trainer.train = train
