"""The loops that a script has wrapped. Nested loops make one training, and a snapshot has the position of each loop."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Generator, Iterable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any, Callable, Optional

import torch

from ..._groups.spread import gather
from ..._position.positions import DataPosition
from ..._recovery import rank
from ..._recovery.unused_state import refuse_if_saved
from ..._state.rng import Defaults
from ...adapters import Training
from ...adapters._restarted import Restarted
from ...adapters._script_objects import InexactError
from ...adapters._snapshots import Snapshots
from ..resharding import ReshardingError
from . import calls
from .items import Items, range_in
from .stages import Ended

NOT_OUTERMOST = "%s must come directly after `in`, or within enumerate; put tqdm, zip or islice inside it"
UNWRAPPED_EPOCHS = "%s is called again after its loop has ended; wrap the loop over epochs in it too"

Make = Callable[[Optional[str]], "Loops"]  # gets what is wrong with the call

_training: Loops | None = None
_is_refused = _has_trained = False
_whiles: list[tuple[Level, int, Generator[Any, None, None]]] = []  # with their lines, the outermost first
_ended: Ended | None = None  # set after a loop that a further loop may follow as its next stage


def iterate(
    make: Make, name: str, items: Iterable[Any], epochs: int, caller: FrameType, is_direct: bool | None = None
) -> Iterator[Any] | None:
    """Returns None if the loop gets no snapshots.

    name: the name of the function that the script has called
    is_direct: as for `Items`; by default, whether the call stands directly after `in`"""
    is_kept = calls.is_kept(caller)
    training = _current(make, name, NOT_OUTERMOST % name if is_kept else None)
    if training is None:
        return None
    if is_kept:  # the script may loop over it again
        training.refuse(NOT_OUTERMOST % name)
        return None
    level, is_direct = Level(caller), calls.is_looped_over(caller) if is_direct is None else is_direct
    return Items(items, training.loop(level, items, epochs), caller, is_direct, lambda: level.done, lambda: training.refuse(NOT_OUTERMOST % name))


def turn(make: Make, caller: FrameType) -> None:
    """A `while` loop is about to test its condition. The loop's end shows only at a later call."""
    while _whiles and not _is_running(_whiles[-1][0], caller):
        _whiles.pop()[2].close()
    place = next((at for at, (level, line, _) in enumerate(_whiles) if level.caller is caller and line == caller.f_lineno), None)
    if place is None:
        training, level, place = _current(make, "resumable"), Level(caller), len(_whiles)
        if training is None:
            return
        _whiles.append((level, caller.f_lineno, training.loop(level, None, 1)))
    while len(_whiles) > place + 1:
        _whiles.pop()[2].close()
    next(_whiles[place][2])


def _is_running(level: Level, frame: FrameType | None) -> bool:
    while frame and frame is not level.caller:
        frame = frame.f_back
    return bool(frame and _training and level in _training.levels)


def _current(make: Make, name: str, objection: str | None = None) -> Loops | None:
    global _training, _ended, _is_refused, _has_trained
    if _is_refused or not rank.hooked():
        return None
    if _training is None or not _training.levels:
        training = make(objection)
        if _has_trained:
            ended, _ended = _ended, None
            training.follows(ended, UNWRAPPED_EPOCHS % name)
        _is_refused = not training.open()
        _training, _has_trained = None if _is_refused else training, True
    return _training


def _forget_training(ended: Ended | None) -> None:
    """The script may delete its model."""
    global _training, _ended
    _training, _ended = None, ended


def _from_beginning(record: dict[str, Any], depth: int, items: Iterable[Any] | None) -> Iterable[Any] | None:
    """A script that has loaded its own checkpoint begins its range later, but the snapshot's position counts from the former start."""
    beginning = next(iter(record.get("beginnings", [record.get("beginning")])[depth:]), None)
    numbers = range_in(items)
    if numbers is None or beginning is None:
        return items
    whole = range(beginning, numbers.stop, numbers.step)
    if numbers is items:
        return whole
    vars(items).update(iterable=whole, total=len(whole))
    return items


class Level:
    """One loop.

    beginning: the start of the loop's range, if it has a range
    done: the items of this pass whose turn has ended
    inner: the loops that have begun in this turn
    random: the generators and loaders at the beginning of this turn, if it may have an inner loop
    objects: likewise, the script's objects
    """

    def __init__(self, caller: FrameType) -> None:
        self.caller = caller
        self.epoch = self.done = self.inner = 0
        self.beginning: int | None = None
        self.items: Iterable[Any] | None = None
        self.random: Any = None
        self.objects: Any = None


class Loops(Training):
    """A subclass has the model, the variables and the count of steps.

    levels: the loops that are running, the outermost first
    """

    _reports_steps = False

    def __init__(self, name: str, device: torch.device | str, start: int, objection: str | None) -> None:
        """start: the step that the script has resumed by itself
        objection: what is wrong with the script's call"""
        super().__init__(name, device)
        self._events = self._level = Restarted(self)
        self.levels: list[Level] = []
        self._positions: dict[int, DataPosition] = {}  # by depth
        self._passes: dict[int, int] = {}  # likewise
        self._started_at, self._objection = start, objection
        self._ended: Ended | None = None  # the earlier stages, and this stage too once it has ended

    # ---- what a subclass gives

    def _whole_steps(self) -> int | None:
        """Returns how many steps are done, or None while gradients accumulate."""
        raise NotImplementedError

    def _write(self, folder: Path) -> dict[str, Any]:
        """Returns entries for the record."""
        raise NotImplementedError

    def _read(self, record: dict[str, Any], is_innermost: bool) -> None:
        """Called as each of the nested loops begins, since the script's code between them runs again."""
        raise NotImplementedError

    def _arrive(self) -> None:
        """The innermost loop of the snapshot has read its data up to the position."""

    def _objects_at_turn(self) -> Any:
        """Returns what `_read` needs for the code between this loop and an inner one."""
        return None

    def follows(self, ended: Ended | None, otherwise: str) -> None:
        """Called before `open`, in a script that has had another loop.

        otherwise: the objection if this loop is no further stage"""
        self._objection = otherwise

    def _end_stage(self) -> Ended | None:
        """The outermost loop has come to its end, or to a `break`."""
        return None

    def _skip_stage(self) -> Ended:
        """Called instead of the loop, if the snapshot is of a later stage."""
        raise NotImplementedError

    def _numbers(self, level: Level) -> Any:
        """The last of the level's entries in a record."""
        return None

    def _has_resumed_itself(self, record: dict[str, Any]) -> bool:
        """Whether the script has loaded another checkpoint than in the process that took the snapshot."""
        return bool(record["started_at"] != self._started_at)

    def _is_further(self, record: dict[str, Any]) -> bool:
        """Whether that checkpoint is newer than the snapshot, although its count of updates does not show it."""
        return False

    def _begin_as_before(self, record: dict[str, Any]) -> None:
        """The snapshot has won over the script's own checkpoint, so the script must not skip data by that checkpoint."""

    def _has_loaded(self) -> bool:
        """Whether the script may have loaded a checkpoint of its own."""
        return bool(self._started_at)

    def _carried(self) -> dict[str, Any]:
        """What the script's loaders carry from one epoch to the next."""
        return {}

    def _carry_on(self, states: dict[str, Any]) -> None:
        """The inverse of `_carried`."""

    def _ends(self) -> None:
        """The outermost loop has ended."""

    # ---- for the driver

    @property
    def snapshots(self) -> Snapshots:
        assert self._level.snapshots
        return self._level.snapshots

    @property
    def is_resized(self) -> bool:
        """Whether another number of ranks has saved the snapshot that is being loaded."""
        return bool(self.snapshots.record) and self.snapshots.world_size != self.snapshots.run.world_size

    def open(self) -> bool:
        """Returns whether the loop gets snapshots."""
        if self._ended:
            self._level.begin_stage(self._ended.snapshots, self._ended.step)
            return True
        self.begin(self._started_at)
        if not (self._level.snapshots or self._has_loaded()):
            refuse_if_saved(self._level.obstacle)
        return bool(self._level.snapshots)

    def refuse(self, reason: str) -> None:
        if self.snapshots.record:
            self._fail(InexactError(reason))
        self.snapshots.give_up(reason)

    def _fail(self, error: Exception) -> None:
        self.snapshots.fails(error)
        raise error

    @contextlib.contextmanager
    def _loading(self) -> Iterator[None]:
        try:
            yield
        except ReshardingError as error:
            self.snapshots.leave_for_size(str(error))
        except Exception as error:  # noqa: BLE001 - it is raised again
            self._fail(error)

    def _is_skipped(self) -> bool:
        return len(self.snapshots.record.get("ended", ())) >= len(self.snapshots.stages)

    def resume(self, folder: Path) -> None:
        snapshots = self.snapshots
        if self._is_skipped():
            return
        if any(gather(self._has_resumed_itself(snapshots.record))):
            snapshots.script_has_resumed(self._is_further(snapshots.record))
        if snapshots.record and self._has_loaded() and not snapshots.is_edited:
            self._begin_as_before(snapshots.record)
        for depth, passes in snapshots.record.get("passes", {}).items():
            self._add_position(depth)
            self._passes[depth] = passes
            if self.is_resized:
                self._positions[depth].borrow(snapshots.record["positions"][f"loop {depth}"])
            else:
                snapshots.resume_position(f"loop {depth}")

    def save(self, folder: Path) -> dict[str, Any]:
        levels = [(level.epoch, level.done, self._numbers(level)) for level in self.levels]
        turns = [level.random for level in self.levels[:-1]]
        places: dict[str, Any] = {"levels": levels, "beginnings": [level.beginning for level in self.levels], "turns": turns}
        places.update(passes=self._passes, begun=[level.objects for level in self.levels[:-1]])
        return {**self._write(folder), **places, "started_at": self._started_at}

    # ---- the loops

    def loop(self, level: Level, items: Iterable[Any] | None, epochs: int) -> Generator[Any, None, None]:
        """items: None for a `while` loop"""
        depth = len(self.levels)
        if depth:
            self.levels[-1].inner += 1
        self.levels.append(level)
        level.items, ended = items, None
        try:
            if depth:
                yield from self._passes_over(epochs, level, depth)
            elif self._is_skipped():
                with self._loading():
                    ended = self._skip_stage()
            else:
                with self._level.following():
                    try:
                        yield from self._passes_over(epochs, level, depth)
                    except GeneratorExit:
                        ended = self._end_stage() if items is not None and calls.leaves_loop(level.caller) else None
                        raise
                    ended = self._end_stage()
        finally:
            if level in self.levels:
                del self.levels[depth:]
            if not depth:
                self._ends()
                _forget_training(ended)

    def _add_position(self, depth: int) -> None:
        if depth not in self._positions:
            self._positions[depth], self._passes[depth] = DataPosition(), 0
            self.snapshots.run.register(**{f"loop {depth}": self._positions[depth].state(self.snapshots.run)})

    def _passes_over(self, epochs: int, level: Level, depth: int) -> Iterator[Any]:
        self._add_position(depth)
        is_innermost = bool(self.snapshots.record) and self._resume(self.snapshots.record, level, depth)
        level.beginning = getattr(range_in(level.items), "start", None)
        is_outer = True
        while level.epoch < epochs:
            try:
                with self._loading() if self.snapshots.record else contextlib.nullcontext():
                    turns = self._turns(level, depth)
                    if is_innermost and self.snapshots.record:
                        self._arrive()
                for item in turns:
                    level.random, level.objects = self._turn_begins(depth) if is_outer else (None, None)
                    yield item
                    del self.levels[depth + 1 :]  # `while` loops
                    is_outer, level.done, level.inner = level.inner > 0, level.done + 1, 0
                    self._after_turn()
            finally:
                self._passes[depth] += 1
            level.epoch, level.done = level.epoch + 1, 0

    def _turns(self, level: Level, depth: int) -> Iterator[Any]:
        if level.items is None:
            return itertools.repeat(None)
        return self._positions[depth].iterate(level.items, self._passes[depth], lambda: level.done)

    def _turn_begins(self, depth: int) -> tuple[Any, Any]:
        """Returns `Level.random` and `Level.objects`. The code before an inner loop may shuffle its data, or size it by a counter."""
        generators, record = Defaults(self.device), self.snapshots.record
        for defaults, carried in filter(None, record.get("turns", ())[depth : depth + 1]):
            if self.snapshots.run.rank < self.snapshots.world_size:  # a further rank must not repeat another one's numbers
                generators.load_state_dict(defaults)
            self._carry_on(carried)
        if record:
            objects = next(iter(record.get("begun", ())[depth:]), None)
        else:
            objects = self._objects_at_turn() if depth + 1 in self._positions or not self._passes[depth] else None
        return (generators.state_dict(), self._carried()), objects

    def _resume(self, record: dict[str, Any], level: Level, depth: int) -> bool:
        """Returns whether the snapshot was taken in this loop, and not in an inner one."""
        level.epoch, level.done, _ = record["levels"][depth]
        level.items = _from_beginning(record, depth, level.items)
        is_innermost = depth == len(record["levels"]) - 1
        with self._loading():
            self._read(record, is_innermost)
        return is_innermost

    def _after_turn(self) -> None:
        if self.snapshots.record:
            self._fail(InexactError("the script has not come to the inner loop in which the snapshot was taken"))
        step = self._whole_steps()
        if step is not None and step > self.snapshots.run.step and not any(level.inner > 1 for level in self.levels):
            self.commit_step(step)
            self.begin_step()
