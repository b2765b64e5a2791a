"""The loops that a script has wrapped. Nested ones make one training, and a snapshot has the position of each."""

from __future__ import annotations

import contextlib
import dis
import functools
import gc
import itertools
import sys
from collections.abc import Generator, Iterable, Iterator
from pathlib import Path
from types import CodeType, FrameType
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

NOT_OUTERMOST = "%s must come directly after `in`, or within enumerate; put tqdm, zip or islice inside it"
UNWRAPPED_EPOCHS = "%s is called again after its loop has ended; wrap the loop over epochs in it too"

Make = Callable[[Optional[str]], "Loops"]  # gets what is wrong with the call

_training: Loops | None = None
_is_refused = _has_trained = False
_whiles: list[tuple[Level, int, Generator[Any, None, None]]] = []  # with their lines, the outermost first
_placed: dict[tuple[CodeType, int], bool] = {}  # whether the call at this place is allowed


def iterate(make: Make, name: str, items: Iterable[Any], epochs: int, caller: FrameType) -> Iterator[Any] | None:
    """None if the loop gets no snapshots.

    name: of the function that the script has called"""
    is_kept = _next_operation(caller.f_code, caller.f_lasti).startswith(("STORE_", "RETURN_"))
    training = _current(make, name, NOT_OUTERMOST % name if is_kept else None)
    if training and is_kept:  # the script may ask for its length, or loop over it again
        training.refuse(NOT_OUTERMOST % name)
        return None
    return _Items(training, NOT_OUTERMOST % name, Level(caller), items, epochs) if training else None


def turn(make: Make, caller: FrameType) -> None:
    """A `while` loop is about to test its condition. That it has ended shows only at a later call."""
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
    global _training, _is_refused, _has_trained
    if _is_refused or not rank.hooked():
        return None
    if _training is None or not _training.levels:
        training = make(UNWRAPPED_EPOCHS % name if _has_trained else objection)
        _is_refused = not training.open()
        _training, _has_trained = None if _is_refused else training, True
    return _training


def _forget_training() -> None:
    """The script may delete its model."""
    global _training
    _training = None


class _Items:
    """What the script iterates over. An `enumerate` around it is moved on to the position, and any other wrapper is refused."""

    def __init__(self, training: Loops, objection: str, level: Level, items: Iterable[Any], epochs: int) -> None:
        self._training, self._objection, self._level, self._items = training, objection, level, items
        self._turns = training.loop(level, items, epochs)
        self._place = level.caller.f_code, level.caller.f_lasti
        self._is_first, self._is_counting = True, False

    def __iter__(self) -> Iterator[Any]:
        """A wrapper such as tqdm may be looped over again in the next epoch."""
        return self if self._is_first else iter(self._items)

    def __next__(self) -> Any:
        if self._is_counting:
            return None
        if not self._is_first:
            return next(self._turns)
        self._is_first, training = False, self._training
        del self._training
        if self._place not in _placed:
            _placed[self._place] = _is_iterated_at_once(*self._place) or self._is_enumerated(sys._getframe(1))
        if not _placed[self._place]:
            training.refuse(self._objection)
        item = next(self._turns)
        if self._level.done and not _is_iterated_at_once(*self._place):
            self._count_on()
        return item

    def _is_enumerated(self, asking: FrameType) -> bool:
        counters = _iterators_over(self)
        is_direct = asking is self._level.caller and [type(each) for each in counters] == [enumerate]
        return is_direct and not _iterators_over(counters[0])

    def _count_on(self) -> None:
        """`enumerate` reads its count only once it has an item, so it can be run while it waits for this one."""
        self._is_counting = True
        for counter in _iterators_over(self):
            for _ in range(self._level.done):
                next(counter)
        self._is_counting = False


def _iterators_over(inner: Any) -> list[Any]:
    holders = gc.get_referrers(inner)
    holders += [outer for each in holders if type(each) is tuple for outer in gc.get_referrers(each)]  # as in `zip`
    return [each for each in holders if hasattr(type(each), "__next__") and not hasattr(each, "gi_frame")]


def _is_iterated_at_once(code: CodeType, offset: int) -> bool:
    return _next_operation(code, offset) == "GET_ITER"


@functools.lru_cache(maxsize=None)
def _next_operation(code: CodeType, offset: int) -> str:
    return next(each for each in dis.get_instructions(code) if each.offset > offset).opname


def _from_beginning(items: Iterable[Any] | None, record: dict[str, Any], depth: int) -> Iterable[Any] | None:
    """A script that has loaded its own checkpoint begins its range later, but the snapshot's position counts from the former start."""
    beginning = next(iter(record.get("beginnings", [record.get("beginning")])[depth:]), None)
    return range(beginning, items.stop, items.step) if isinstance(items, range) and beginning is not None else items


class Level:
    """One loop.

    beginning: of its range, if it has one
    done: the items of this pass whose turn has ended
    inner: the loops that have begun in this turn
    random: the generators and loaders at the beginning of this turn, if it may have an inner loop
    """

    def __init__(self, caller: FrameType) -> None:
        self.caller = caller
        self.epoch = self.done = self.inner = 0
        self.beginning: int | None = None
        self.random: Any = None


class Loops(Training):
    """A subclass has the model, the variables and the count of steps.

    levels: the loops that are running, the outermost first
    """

    _reports_steps = False

    def __init__(self, name: str, device: torch.device | str, start: int) -> None:
        """start: the step that the script has resumed by itself"""
        super().__init__(name, device)
        self._events = self._level = Restarted(self)
        self.levels: list[Level] = []
        self._positions: dict[int, DataPosition] = {}  # by depth
        self._passes: dict[int, int] = {}  # likewise
        self._started_at = start

    # ---- what a subclass gives

    def _whole_steps(self) -> int | None:
        """How many are done; None while gradients accumulate."""
        raise NotImplementedError

    def _write(self, folder: Path) -> dict[str, Any]:
        """Returns entries for the record."""
        raise NotImplementedError

    def _read(self, record: dict[str, Any], is_innermost: bool) -> None:
        """Called as each of the nested loops begins, since the script's code between them runs again."""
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

    def open(self) -> bool:
        """Returns whether the loop gets snapshots."""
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

    def resume(self, folder: Path) -> None:
        snapshots = self.snapshots
        if any(gather(self._has_resumed_itself(snapshots.record))):
            snapshots.script_has_resumed(self._is_further(snapshots.record))
        for depth, passes in snapshots.record.get("passes", {}).items():
            self._add_position(depth)
            self._passes[depth] = passes
            snapshots.resume_position(f"loop {depth}")

    def save(self, folder: Path) -> dict[str, Any]:
        levels = [(level.epoch, level.done, self._numbers(level)) for level in self.levels]
        turns = [level.random for level in self.levels[:-1]]
        places = {"levels": levels, "beginnings": [level.beginning for level in self.levels], "turns": turns, "passes": self._passes}
        return {**self._write(folder), **places, "started_at": self._started_at}

    # ---- the loops

    def loop(self, level: Level, items: Iterable[Any] | None, epochs: int) -> Generator[Any, None, None]:
        """items: None for a `while` loop"""
        depth = len(self.levels)
        if depth:
            self.levels[-1].inner += 1
        self.levels.append(level)
        try:
            with contextlib.nullcontext() if depth else self._level.following():
                yield from self._passes_over(items, epochs, level, depth)
        finally:
            if level in self.levels:
                del self.levels[depth:]
            if not depth:
                self._ends()
                _forget_training()

    def _add_position(self, depth: int) -> None:
        if depth not in self._positions:
            self._positions[depth], self._passes[depth] = DataPosition(), 0
            self.snapshots.run.register(**{f"loop {depth}": self._positions[depth].state(self.snapshots.run)})

    def _passes_over(self, items: Iterable[Any] | None, epochs: int, level: Level, depth: int) -> Iterator[Any]:
        self._add_position(depth)
        if self.snapshots.record:
            items = _from_beginning(items, self.snapshots.record, depth)
            self._resume(self.snapshots.record, level, depth)
        level.beginning = items.start if isinstance(items, range) else None
        is_outer, position = True, self._positions[depth]
        while level.epoch < epochs:
            try:
                for item in itertools.repeat(None) if items is None else position.iterate(items, self._passes[depth], lambda: level.done):
                    if is_outer:
                        self._note_generators(level, depth)
                    yield item
                    del self.levels[depth + 1 :]  # `while` loops
                    is_outer, level.done, level.inner = level.inner > 0, level.done + 1, 0
                    self._after_turn()
            finally:
                self._passes[depth] += 1
            level.epoch, level.done = level.epoch + 1, 0

    def _note_generators(self, level: Level, depth: int) -> None:
        """The code before an inner loop may shuffle its data."""
        generators, former = Defaults(self.device), self.snapshots.record.get("turns", ())[depth : depth + 1]
        for defaults, carried in filter(None, former):
            generators.load_state_dict(defaults)
            self._carry_on(carried)
        level.random = generators.state_dict(), self._carried()

    def _resume(self, record: dict[str, Any], level: Level, depth: int) -> None:
        level.epoch, level.done, _ = record["levels"][depth]
        try:
            self._read(record, depth == len(record["levels"]) - 1)
        except Exception as error:  # noqa: BLE001 - it is raised again
            self._fail(error)

    def _after_turn(self) -> None:
        if self.snapshots.record:
            self._fail(InexactError("the script has not come to the inner loop in which the snapshot was taken"))
        step = self._whole_steps()
        if step is not None and step > self.snapshots.run.step and not any(level.inner > 1 for level in self.levels):
            self.commit_step(step)
            self.begin_step()
