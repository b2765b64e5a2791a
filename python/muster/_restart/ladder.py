"""How a script recovers from a failure. Pure."""

from __future__ import annotations

import enum
from typing import NamedTuple

FRUITLESS_GROUPS_MAX = 8  # in a row that an error ends in one process, without a new step


class Rung(enum.Enum):
    """From the fastest to the one that needs nothing of Muster's; each with its line for the user."""

    IN_PLACE = "the script recovers in place after a failure"
    FROM_MEMORY = "after a failure all ranks run the script again, and continue from the last step"
    FROM_CHECKPOINT = "the script does not recover in place, and is restarted as a whole after a failure"


class Choice(NamedTuple):
    """reason: a phrase that follows "because" """

    rung: Rung
    reason: str | None = None

    def line(self) -> str:
        return f"{self.rung.value}, because {self.reason}" if self.reason else self.rung.value


class Setback(NamedTuple):
    """Muster's own code has failed, or groups have formed again and again without a step.

    step: the last committed one
    """

    generation: int
    step: int


def choose(unadapted: str | None = None, tied: str | None = None) -> Choice:
    """At the start of a run.

    unadapted: why no adapter follows the script's training
    tied: why its processes cannot enter another group"""
    if unadapted:
        return Choice(Rung.FROM_CHECKPOINT, unadapted)
    return Choice(Rung.FROM_MEMORY, tied) if tied else Choice(Rung.IN_PLACE)


def after(setback: Setback, former: Setback | None) -> Rung:
    """New processes get one try from memory. If they come no further, Muster stands back; at step 0 that loses nothing."""
    is_stuck = former is not None and former.generation < setback.generation and setback.step <= former.step
    return Rung.FROM_CHECKPOINT if is_stuck or setback.step == 0 else Rung.FROM_MEMORY
