"""How a script recovers from a failure. Pure."""

from __future__ import annotations

import enum
from typing import NamedTuple

FRUITLESS_GROUPS_MAX = 8  # in a row that an error ends in one process, without a new step
SETBACKS_MAX = 8  # in a row without a new step


class Rung(enum.Enum):
    """From the fastest to the one that needs nothing of Muster's; each with its line for the user."""

    IN_PLACE = "the script recovers in place after a failure"
    FROM_MEMORY = "after a failure all ranks run the script again, and continue from the last step"
    FROM_FILES = "after a restart the script resumes from memory, where Muster keeps snapshots of its framework's own save"
    FROM_CHECKPOINT = "the script does not recover in place, and is restarted as a whole after a failure"
    UNFOLLOWED = "the script runs as under torchrun, without a count of its steps or hang detection"


class Choice(NamedTuple):
    """reason: a phrase that follows "because" """

    rung: Rung
    reason: str | None = None

    def line(self) -> str:
        return f"{self.rung.value}, because {self.reason}" if self.reason else self.rung.value


class Setback(NamedTuple):
    """Muster's own code has failed, or groups have formed again and again without a step.

    generation: 0 in a process that has had no rank
    step: the last committed one
    number: among those in a row that no new step has followed
    recurs: the one before had the same reason
    """

    generation: int
    step: int
    reason: str = ""
    number: int = 1
    recurs: bool = False


class ScriptError(NamedTuple):
    """The script or one of its libraries has raised an exception.

    step: the last committed one
    follows_recovery: the group had recovered at that step
    """

    generation: int
    step: int
    follows_recovery: bool


def choose(unadapted: str | None = None, tied: str | None = None) -> Choice:
    """At the start of a run.

    unadapted: why no adapter follows the script's training
    tied: why its processes cannot enter another group"""
    if unadapted:
        return Choice(Rung.FROM_CHECKPOINT, unadapted)
    return Choice(Rung.FROM_MEMORY, tied) if tied else Choice(Rung.IN_PLACE)


def counted(generation: int, step: int, reason: str, former: Setback | None) -> Setback:
    """The setbacks of several ranks in one group are one."""
    if former is None or step > former.step:
        return Setback(generation, step, reason)
    if generation == former.generation != 0:
        return former
    return Setback(generation, step, reason, former.number + 1, reason == former.reason)


def after(setback: Setback, is_as_whole: bool, can_restart_as_whole: bool) -> Rung | None:
    """New processes get one try from memory. If they come no further, Muster stands back; at step 0 that loses nothing.
    None: new processes would fail in the same way."""
    if setback.number > SETBACKS_MAX:
        return None
    if setback.generation and is_as_whole:
        return Rung.UNFOLLOWED
    if setback.generation and can_restart_as_whole and (setback.number > 1 or setback.step == 0):
        return Rung.FROM_CHECKPOINT
    return None if setback.recurs else Rung.FROM_MEMORY


def blames_recovery(error: ScriptError, first: ScriptError) -> bool:
    """An error that only came with a recovery, and comes again with the next, may be that of a wrongly restored object.

    first: at the same step"""
    return first.follows_recovery and error.generation > first.generation
