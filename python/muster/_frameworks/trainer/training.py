"""One call of `Trainer.train`, in the shape that the driver takes."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Callable

from ... import adapters
from ..._patching import Patches
from ..._recovery import rank
from ...adapters._restarted import Restarted
from ...adapters._snapshots import warn_of_ignored
from . import own_checkpoints, support
from .call import TrainCall
from .events import MusterCallback
from .snapshots import TrainerSnapshots

OPTIONS = ("learning_rate", "max_steps", "num_train_epochs")  # they tell trainings apart


class TrainerTraining(adapters.Training):
    """train_from: calls Trainer's own `train()` with a `resume_from_checkpoint`
    asked: the script's `resume_from_checkpoint`"""

    _stops_itself = True
    _memory: TrainerSnapshots

    def __init__(self, trainer: Any, train_from: Callable[[Any], Any], asked: Any, trial: Any) -> None:
        self._trainer, self._train_from, self._asked, self._trial = trainer, train_from, asked, trial
        self._options = [getattr(trainer.args, name, None) for name in OPTIONS]
        super().__init__(repr((type(trainer).__name__, *self._options)), trainer.args.device, trainer.args.output_dir)

    def obstacles(self) -> Iterable[adapters.Obstacle]:
        return support.obstacles(self._trainer, self._trial)

    def objects(self) -> Mapping[str, Any]:
        return {"model": self._trainer.model}

    def _data(self) -> list[Any]:
        return [self._trainer.train_dataset]

    def save(self, folder: Path) -> dict[str, Any]:
        return self._memory.write(folder)

    def train_in_place(self, train: Callable[[], Any]) -> Any:
        return TrainCall(self._trainer, self._train_from, self._asked).run()

    def _has_snapshots(self) -> bool:
        """Ranks that each train alone have no process group."""
        has_group = self._trainer.args.world_size == int(os.environ.get("WORLD_SIZE", "0"))
        return has_group and self._trial is None and not own_checkpoints.lacking()

    def _noted_name(self) -> str:
        return repr((type(self._trainer).__name__, os.path.abspath(self._trainer.args.output_dir or ""), *self._options))

    def world_sizes(self) -> tuple[list[int], str]:
        return self._memory.world_sizes()

    def train(self) -> Any:
        level = self._events
        if not isinstance(level, Restarted):
            return self._train_from(self._asked)
        self.resume_advice = own_checkpoints.why_not_resumed(self._trainer)
        with Patches() as patches:
            memory = self._open_snapshots(level, patches)
            MusterCallback(self._trainer, level, memory, self._trial).attach(patches)
            return self._train_from(self._newest_checkpoint(level, memory) if self._trial is None else self._asked)

    @rank.tolerated("resume from memory")
    def _open_snapshots(self, level: Restarted, patches: Patches) -> TrainerSnapshots | None:
        if self._has_snapshots():
            warn_of_ignored(self._trainer.model)
        snapshots = level.open_snapshots()
        if snapshots is None:
            return None
        self._memory = TrainerSnapshots(self._trainer, level, snapshots, patches)
        return self._memory

    def _newest_checkpoint(self, level: Restarted, memory: TrainerSnapshots | None) -> Any:
        """Returns the newer of the snapshot and the script's own checkpoint."""
        own, line = own_checkpoints.choose(self._trainer.args, level.notes, self._asked) or (self._asked, "")
        snapshot = memory and memory.checkpoint(own_checkpoints.step_of(own))
        if line and not snapshot:
            rank.say_for_all(line)
        return snapshot or own
