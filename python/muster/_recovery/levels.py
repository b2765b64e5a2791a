"""Chooses the level at which a script recovers, and the level that follows an error in Muster itself. Pure."""

from __future__ import annotations

import enum
from collections.abc import Iterable
from typing import NamedTuple

FRUITLESS_GROUPS_MAX = 8  # in a row that an error ends in one process, without a new step
SETBACKS_MAX = 8  # in a row without a new step

RESTARTS = "the script does not recover in place, and is restarted as a whole after a failure"
PLAIN_LOOP = "its loop is neither in `muster.resumable` nor that of a framework"
UNFOLLOWED = "the script runs as under torchrun, without a count of its steps or hang detection"


class Level(enum.Enum):
    """How a run recovers, from the fastest way to the slowest: `IN_PLACE`, `ROLLBACK`, `FROM_MEMORY` and `OWN_CHECKPOINT`."""

    IN_PLACE = "in place"
    ROLLBACK = "in place, rollback"
    FROM_MEMORY = "from memory"
    OWN_CHECKPOINT = "own checkpoint"


class Obstacle(NamedTuple):
    """Keeps a training from a recovery level.

    Attributes:
        reason: A phrase that follows "because".
        level: `Level.IN_PLACE` or `Level.FROM_MEMORY`. By default, the obstacle rules out both.
    """

    reason: str
    level: Level | None = None


class Choice(NamedTuple):
    """effect: what the level means for this script
    reason: why no faster level applies; a phrase that follows "because" """

    level: Level
    effect: str
    reason: str | None = None

    def line(self) -> str:
        return f'recovery level "{self.level.value}": {self.effect}' + (f", because {self.reason}" if self.reason else "")


FROM_FILES = Choice(Level.FROM_MEMORY, "after a restart the script resumes from memory, where Muster keeps snapshots of its framework's own save")
FROM_SAVES = Choice(Level.FROM_MEMORY, "after a restart the script resumes from its newest `muster.checkpoint.save`")


class Setback(NamedTuple):
    """Muster's own code has failed, or groups have formed again and again without a step.

    generation: 0 in a process that has had no rank
    step: the last committed step
    number: the count of setbacks in a row without a new step
    recurs: the previous setback had the same reason
    """

    generation: int
    step: int
    reason: str = ""
    number: int = 1
    recurs: bool = False


class ScriptError(NamedTuple):
    """The script or one of its libraries has raised an exception.

    step: the last committed step
    follows_recovery: the group had recovered at that step
    """

    generation: int
    step: int
    follows_recovery: bool


def reason_against(level: Level, obstacles: Iterable[Obstacle]) -> str | None:
    """Reads the obstacles only up to the first that applies."""
    return next((each.reason for each in obstacles if each.level in (None, level)), None)


def of_managed_script(tied: str | None = None, is_sharded: bool = False) -> Choice:
    """The level of a script whose state Muster holds at every step.

    tied: why the script's processes cannot enter another group"""
    if tied:
        return Choice(Level.FROM_MEMORY, "after a failure all ranks run the script again, and continue from the last step", tied)
    if is_sharded:
        return Choice(Level.ROLLBACK, "the script recovers in place after a failure, from a snapshot if no other rank has the lost shard")
    return Choice(Level.IN_PLACE, "the script recovers in place after a failure")


def without_snapshots(reason: str) -> Choice:
    return Choice(Level.OWN_CHECKPOINT, "a restart resumes only from the script's own checkpoints", reason)


def counted(generation: int, step: int, reason: str, former: Setback | None) -> Setback:
    """The setbacks of several ranks in one group count as one setback."""
    if former is None or step > former.step:
        return Setback(generation, step, reason)
    if generation == former.generation != 0:
        return former
    return Setback(generation, step, reason, former.number + 1, reason == former.reason)


def after(setback: Setback, is_as_whole: bool, can_restart_as_whole: bool) -> Level | None:
    """New processes get one try from memory. If they make no step, Muster discards its state; at step 0 that loses nothing.
    None: new processes would fail in the same way."""
    if setback.number > SETBACKS_MAX:
        return None
    if setback.generation and (is_as_whole or (can_restart_as_whole and (setback.number > 1 or setback.step == 0))):
        return Level.OWN_CHECKPOINT
    return None if setback.recurs else Level.FROM_MEMORY


def blames_recovery(error: ScriptError, first: ScriptError) -> bool:
    """An error that only came with a recovery, and comes again with the next recovery, may stem from a wrongly restored object.

    first: the first error at the same step"""
    return first.follows_recovery and error.generation > first.generation
