"""The shape of an adapter, and the driver that chooses the recovery level for it."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, TypeVar

import torch

from .._objects.graph import Roots
from .._recovery import levels, rank
from .._recovery.levels import Level, Obstacle
from .._recovery.training import TrainingNotes
from ..run import Run
from . import _groups as groups
from ._events import Events, models_in
from ._in_place import InPlace
from ._restarted import Restarted
from ._script_objects import ScriptObjects
from ._snapshots import USUAL_TERMS

_T = TypeVar("_T")


class Training:
    """One call of a framework's training method.

    A subclass gives `objects`, `save` and `resume` to resume from memory, and `rebind` to recover in place. The adapter starts the
    training with `run`, and the framework's hooks call `begin`, `begin_step` and `commit_step`. All ranks make each call.

    Args:
        name: Tells this training from others of the same script, such as the model's class and the number of steps.
        device: This rank's device.
        output_folder: Also tells trainings apart. Default: the working folder.

    Attributes:
        tracks_script: Whether Muster also restores the script's own objects. Clear it if `save` covers them.
        reshards: Whether `resume` also works with another number of ranks. Each rank can then read all files.
        resume_advice: Tells the user how to resume, after a restart that has begun at step 0.
    """

    tracks_script = True
    reshards = False
    resume_advice = "no snapshot could be used, and the framework has loaded no checkpoint"
    _reports_steps = True  # else it is a script's own loop, whose steps the hooks on its optimizers report
    _terms = USUAL_TERMS
    _stops_itself = False  # the adapter ends a stopped run, at a checkpoint of the framework

    def __init__(self, name: str, device: torch.device | str, output_folder: str | os.PathLike[str] | None = None) -> None:
        self.name, self.device, self.output_folder = name, torch.device(device), output_folder
        self._events = Events()

    # ---- what an adapter gives

    def obstacles(self) -> Iterable[Obstacle]:
        """Return what keeps this set-up from a recovery level. All ranks must find the same."""
        return ()

    def objects(self) -> Mapping[str, Any]:
        """Return the live objects by name: models, optimizers, schedulers, and whatever else has a `state_dict`."""
        return {}

    def save(self, folder: Path) -> Any:
        """Write the framework's checkpoint into the empty folder, between two steps.

        `torch.save` and `torch.distributed.checkpoint.save` both work, and only the latter makes a second copy. At a resume, a file
        or folder named `rank-N` or `rank-N.*` can be read by the rank that wrote it, and any other by all ranks.
        """
        raise NotImplementedError

    def resume(self, folder: Path) -> None:
        """Load what `save` has written, with the same number of ranks unless `reshards` is set. The folder is removed at the next `begin_step`."""
        raise NotImplementedError

    def world_sizes(self) -> tuple[list[int], str]:
        """Return the numbers of ranks that the run may have from now on, and a phrase that follows "because". It waits for one of them.

        By default the list is empty, which allows any. A snapshot that `resume` cannot load then yields to the
        framework's own checkpoint; without one, the run needs the snapshot's number of ranks.
        """
        return [], ""

    def rebind(self, run: Run) -> None:
        """Give the framework the rank, world size, device and process group of `run`, before each entry into its training."""
        raise NotImplementedError

    def train_in_place(self, train: Callable[[], _T]) -> _T:
        """Call `rebind` and `train` in each process group. Override it to call `adapters.train` with other options."""
        level = InPlace(self)

        def enter(run: Run) -> _T:
            self._events = level
            return level.enter(run, train)

        return groups.train(enter, train, cpu=self.device.type == "cpu", output_folder=self.output_folder)

    # ---- the driver

    def run(self, train: Callable[[], _T]) -> _T:
        """Choose the fastest recovery level that has no obstacle, call `train` at it, and return its result.

        In place, `train` is called again after each failure. Without Muster it is simply called, and the events do nothing.
        """
        try:
            if groups.active():
                reason = levels.reason_against(Level.IN_PLACE, self._all_obstacles())
                if reason is None:
                    return self.train_in_place(train)
                groups.restart_as_whole(reason)
            if rank.hooked() and not TrainingNotes.current:
                self._events = level = Restarted(self)
                return level.follow(train)
            return groups.train(lambda _: train(), train)
        finally:
            self._events = Events()  # the script may delete its model

    def _all_obstacles(self) -> Iterator[Obstacle]:
        if not (self._gives("rebind") or self._gives("train_in_place")):
            yield Obstacle("the adapter of its framework has no recovery in place", Level.IN_PLACE)
        yield from self.obstacles()

    def _gives(self, method: str) -> bool:
        return getattr(type(self), method) is not getattr(Training, method)

    def _data(self) -> list[Any]:
        """The datasets or loaders of the training, which a later start compares."""
        return []

    def _tuned_objects(self) -> Mapping[str, Any]:
        """Returns objects that include the optimizers and schedulers whose settings the user may change."""
        return self.objects()

    def _stop_early(self, step: int, reason: str) -> None:
        """The framework exits with 0 after this step, and expects to be started again."""
        self._events.stop_early(step, reason)

    def _has_snapshots(self) -> bool:
        return self._gives("save")

    def _noted_name(self) -> str:
        """The name under which the run's notes list this training's checkpoints."""
        return self.name

    def _script_objects(self) -> ScriptObjects:
        objects = self.objects()
        models = models_in(objects)
        others = [each for name, each in objects.items() if name not in models]
        return ScriptObjects(Roots(models, list(models.values()), restored=[*others, self]), is_sharded=True)

    # ---- the events

    def begin(self, step: int = 0, total: int | None = None) -> int:
        """Restore Muster's state, unless the framework's own is newer, and return the number of steps that are done.

        Call it once the objects exist, and before DDP wraps the model.

        Args:
            step: The step of the checkpoint which the framework has found by itself.
            total: The step at which training ends.
        """
        return self._events.begin(step, total)

    def begin_step(self) -> None:
        """Call it before a step fetches its first batch; further calls within the step do nothing.

        Muster takes its snapshots here, and a stopped run exits here. The first call restores the random number generators.
        """
        self._events.begin_step()

    def commit_step(self, step: int, loss: Any = None, samples: float = 0, tail: bool = False) -> None:
        """Call it after the update and the scheduler's step.

        Args:
            step: The number of steps that are done now.
            loss: A number or a tensor, to display and to compare if the step is redone.
            samples: The number of samples in this step, over all ranks.
            tail: An evaluation or a save follows. In place, set it on all ranks, and see `tail_pending`.
        """
        self._events.commit_step(step, loss, samples, tail)

    def begin_tail(self) -> None:
        """Call it before an evaluation or a save, which may take much longer than a step."""
        self._events.begin_tail()

    @property
    def tail_pending(self) -> bool:
        """Whether a recovery in place has cut the last step's tail short. Repeat it after `begin` and `begin_tail`."""
        return self._events.is_tail_pending()

    def script_saves(self) -> None:
        """Call it when the framework writes a checkpoint, which lacks the generators, so that the step gets a snapshot too."""
        self._events.script_saves()

    def batches(self, loader: Iterable[_T], epoch: int = 0) -> Iterator[_T]:
        """Iterate over one epoch from the restored position, with `begin_step` before each batch.

        Use it if the framework's checkpoint has no position in the data.
        """
        self.begin_step()
        for batch in self._events.iterate(loader, epoch):
            yield batch
            self.begin_step()
        self.begin_tail()
