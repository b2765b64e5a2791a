"""Follows a `Training` whose ranks all restart after a failure, at the level "from memory" or "own checkpoint"."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from .._agent import script
from .._identity import check as identity
from .._overhead.frame_stack import reserves_frame_stack
from .._position.positions import DataPosition
from .._recovery import ending, levels, progress, stop
from .._recovery.training import TrainingNotes
from .._recovery.unused_state import refuse_if_saved
from .._snapshots.folder import Folder
from .._state import extra_states
from ._events import Events, models_in
from ._snapshots import Snapshots

_T = TypeVar("_T")


class Restarted(Events):
    """`begin` opens the snapshots, resumes from a snapshot and watches the script's objects. An adapter whose framework loads its
    checkpoint earlier does that itself, from `open_snapshots` on."""

    def __init__(self, training: Any) -> None:
        self._training = training
        self._reports: bool = training._reports_steps
        self.notes = TrainingNotes(training._noted_name(), is_counted=self._reports)
        self.snapshots: Snapshots | None = None
        self._is_opened = self._ends_here = False
        self._position = DataPosition()
        self._step, self._is_new_step = 0, False
        self.obstacle: str | None = None
        self.total: int | None = None

    @reserves_frame_stack
    def follow(self, train: Callable[[], _T]) -> _T:
        with self.following():
            return train()

    @contextlib.contextmanager
    def following(self) -> Iterator[None]:
        """Encloses the training. A generator that a `break` has closed does not end the training, since the script may loop again."""
        TrainingNotes.current = self.notes if self._reports else None
        try:
            yield
            if self.snapshots:
                self.snapshots.ends()
        except GeneratorExit:
            if self.snapshots:
                self.snapshots.release()
            raise
        except BaseException as error:
            if self.snapshots:
                self.snapshots.fails(error)
            raise
        finally:
            TrainingNotes.current = None
            stop.leave()
            if self._reports:
                self.notes.ends()

    def open_snapshots(self) -> Snapshots | None:
        """Called by all ranks, once they have their process group. Returns None at the level "own checkpoint"."""
        training, was_opened, self._is_opened = self._training, self._is_opened, True
        if not was_opened and training._has_snapshots():
            reason = levels.reason_against(levels.Level.FROM_MEMORY, training.obstacles())
            if script.session and reason and reason == levels.reason_against(levels.Level.IN_PLACE, training._all_obstacles()):
                reason = "of the same obstacle"  # which the run has named when it ruled out recovery in place
            self.obstacle = reason
            with identity.about(models_in(training.objects()).values(), training._data(), training.output_folder):
                self.snapshots = Snapshots.claim(training.name, training.device, reason, training.output_folder, training._terms)
        return self.snapshots

    def begin(self, step: int, total: int | None) -> int:
        training, snapshots = self._training, self.snapshots
        if not self._is_opened:
            snapshots = self.open_snapshots()
            step = self._resume(snapshots, step) if snapshots else step
        if not (snapshots or step) and self._reports:
            refuse_if_saved(self.obstacle)
        self._step, self.total = step, total
        if self._reports:
            self.notes.begins(step, training.resume_advice)
        if snapshots:
            parameters = (each for model in models_in(training.objects()).values() for each in model.parameters())
            snapshots.begins(step, parameters, *training.world_sizes())
            self._ends_here = not training._stops_itself
        if self._ends_here:
            stop.enter()
        return step

    def _resume(self, snapshots: Snapshots, own_step: int) -> int:
        snapshots.prefer_newer(own_step, self._training.reshards)
        self._watch(snapshots)
        if not snapshots.step:
            return own_step
        before = snapshots.step
        self._load(snapshots, snapshots.unpack)
        return snapshots.step or max(own_step, before)  # `resume` may find the script further, by a count that is not the step

    def _watch(self, snapshots: Snapshots) -> None:
        snapshots.run.register(data=self._position.state(snapshots.run))
        snapshots.note_settings(self._training._tuned_objects())
        if self._training.tracks_script:
            snapshots.watch(self._training._script_objects)

    def _load(self, snapshots: Snapshots, unpack: Callable[[], Folder]) -> None:
        try:
            with extra_states.trusted():
                self._training.resume(unpack().path)
            if "data" in snapshots.record.get("positions", ()):
                snapshots.resume_position("data")
        except Exception as error:
            snapshots.fails(error)
            raise

    def begin_stage(self, snapshots: Snapshots, step: int) -> None:
        """Called instead of `begin` for a training that continues the snapshots of the previous one, which has ended after this step."""
        self.snapshots, self._is_opened, self._ends_here = snapshots, True, True
        snapshots.begins_stage(self._training.name, step)
        self._watch(snapshots)
        if snapshots.record:
            self._load(snapshots, lambda: snapshots.folder)
        snapshots.hooks_are_set()
        stop.enter()

    def begin_step(self) -> None:
        snapshots, is_new, self._is_new_step = self.snapshots, self._is_new_step, False
        if snapshots and snapshots.record:
            snapshots.resumed()
        if snapshots and is_new:
            stops = self._ends_here and stop.reached() and self._step != self.total  # a finished training may export its model
            snapshots.after_step(self._step, self._training.save, stops)
        if self._reports:
            progress.resume()

    def commit_step(self, step: int, loss: Any, samples: float, tail: bool) -> None:
        """loss: may be a list of parts, whose sum is the loss"""
        self._step, self._is_new_step = step, True
        identity.stepped()
        if self._reports:
            self.notes.stepped(step, loss if isinstance(loss, list) else [] if loss is None else [loss], samples, self.total)
        if tail:
            progress.pause()

    def begin_tail(self) -> None:
        progress.pause()

    def script_saves(self) -> None:
        if self.snapshots:
            self.snapshots.script_saves()

    def stop_early(self, step: int, reason: str) -> None:
        if self.total is None or step < self.total:
            if self.snapshots:
                self.snapshots.save(step, self._training.save, last=True)
            ending.plan_exit(reason, step)

    def iterate(self, loader: Iterable[Any], epoch: int) -> Iterator[Any]:
        return self._position.iterate(loader, epoch) if self.snapshots else iter(loader)
