"""Decides which steps are suspect, which of them are replayed, and what a replay shows. Pure."""

from __future__ import annotations

import dataclasses
import enum
import math
from typing import NamedTuple

SUSPECT_FACTOR = 100.0  # times the level
WARMUP_STEPS = 8
DECAY = 0.999  # of the level in each step
GROWTH_MAX = 2.0  # of the level in one step, so that one spike does not hide the next
PAUSE_FACTOR = 4  # After the n-th replay that blames no device, 4^n steps pass without one.
PAUSE_STEPS_MAX = 4096
ATTEMPTS_MAX = 3  # of one step

# Relative differences between two attempts.
SAME_ON_CPU = 1e-5
SAME_ON_GPU = 1e-3  # Some kernels add in an order that varies.
GROSS = 0.1


@dataclasses.dataclass
class History:
    """What the ranks know from the reduced gradients. It is equal on all of them without communication.

    level: the largest recent norm
    last: the norm of the last step if it was suspect, otherwise None
    replayed: the step that is being replayed, or 0
    first_norm: of that step in its former attempt
    sound_step: the newest step at which a recomputation has agreed; None before the first group
    confirmed_not_finite: a replay of gradients that are not finite has not blamed the hardware
    changes: the number of replays and recomputations, which shows whose history is the newest
    stride: the steps from one measurement of the gradients to the next
    """

    level: float = 0.0
    steps: int = 0
    last: float | None = None
    replayed: int = 0
    first_norm: float = 0.0
    attempts: int = 0
    fruitless: int = 0
    paused_until: int = 0
    sound_step: int | None = None
    changes: int = 0
    confirmed_not_finite: bool = False
    stride: int = 1

    def is_suspect(self, norm: float, slices: int = 1) -> bool:
        """slices: the number of steps in which each element is measured once"""
        return norm == math.inf or norm > self.limit(slices)

    def limit(self, slices: int) -> float:
        """A norm below it is not suspect."""
        return self.level * SUSPECT_FACTOR if self.steps >= WARMUP_STEPS + slices and self.level > 0 else math.inf

    def accept(self, norm: float, is_suspect: bool) -> None:
        """Training continues with these gradients."""
        self.last = norm if is_suspect else None
        if norm < math.inf:
            self.steps += 1
            self.level = self.level * GROWTH_MAX if is_suspect else max(self.level * DECAY, norm)

    def may_replay(self, step: int, norm: float = 0.0) -> bool:
        """Only the first of consecutive suspect steps may be replayed, and none in a pause. An update that is not finite
        would erase any difference between replicas, so it is replayed all the same, unless the script is known to cause such."""
        erases = norm == math.inf and not self.confirmed_not_finite
        return (self.last is None or (erases and self.last < math.inf)) and (erases or step >= self.paused_until)

    def replays(self, step: int, norm: float) -> None:
        """The step is dropped, and its next attempt will be compared with this one."""
        self.attempts = self.attempts + 1 if self.replayed == step else 1
        self.replayed, self.first_norm = step, norm
        self.fruitless += 1
        self.paused_until = step + min(PAUSE_FACTOR**self.fruitless, PAUSE_STEPS_MAX)
        self.changes += 1

    def resumes(self, step: int, is_untouched: bool) -> None:
        """A group begins after this step. A replay from a state that was repaired or rolled back would blame a device for the
        fault that caused the repair, so it is called off.

        is_untouched: all ranks have kept their own state"""
        self.sound_step = step if self.sound_step is None else min(self.sound_step, step)
        if self.replayed and not (is_untouched and self.replayed == step + 1):
            self.fruitless, self.paused_until = self.fruitless - 1, self.replayed + PAUSE_FACTOR
            self.replayed, self.changes = 0, self.changes + 1

    def concludes(self, verdict: Verdict, is_suspect: bool) -> bool:
        """Returns whether the step is to be replayed once more.

        is_suspect: whether the replay's gradients are"""
        self.changes += 1
        is_hardware = verdict.finding in (Finding.DEVICE, Finding.REDUCTION)
        self.confirmed_not_finite |= self.first_norm == math.inf and not is_hardware
        if verdict.finding is Finding.DEVICE:
            self.fruitless, self.paused_until = self.fruitless - 1, 0
        again = is_hardware and is_suspect and self.attempts < ATTEMPTS_MAX
        self.replayed = self.replayed if again else 0
        return again


class Attempts(NamedTuple):
    """One rank's report after a replay.

    first, again: the norm of its own gradients; `first` is None if this process did not make that attempt
    difference: between them, tensor by tensor
    tolerance: of its device
    reduced: the norm of the replay's reduced gradients
    """

    first: float | None
    again: float
    difference: float | None
    tolerance: float
    reduced: float


class Finding(enum.Enum):
    """What a replay shows."""

    SAME = enum.auto()  # the data or the model is the cause
    DEVICE = enum.auto()  # some ranks have computed other gradients from the same state
    REDUCTION = enum.auto()  # all ranks have computed the same gradients, and their sum differs
    INCOMPARABLE = enum.auto()  # the script does not repeat a step exactly, or the first attempt is lost


class Verdict(NamedTuple):
    """ranks: those that are blamed for `DEVICE`, or whose gradients are the cause for `SAME`"""

    finding: Finding
    ranks: list[int]


def difference(first: list[float], again: list[float]) -> float | None:
    """The relative difference between the norms of two attempts; None if they are not of the same tensors."""
    if len(first) != len(again):
        return None
    if any(math.isfinite(one) != math.isfinite(other) for one, other in zip(first, again)):
        return math.inf
    pairs = [(one, other) for one, other in zip(first, again) if math.isfinite(one)]
    size = math.hypot(*map(max, pairs))
    return math.hypot(*(one - other for one, other in pairs)) / size if size else 0.0


def verdict_of(reports: list[Attempts], first_reduced: float) -> Verdict:
    """A rank is blamed only if as many others have repeated themselves: a script that draws other data in a replay differs
    on all ranks."""
    known = {rank: report.difference for rank, report in enumerate(reports) if report.difference is not None}
    differing = [rank for rank, each in known.items() if each > reports[rank].tolerance]
    if differing:
        is_clear = 2 * len(differing) <= len(known) and all(known[rank] >= GROSS for rank in differing)
        return Verdict(Finding.DEVICE, differing) if is_clear else Verdict(Finding.INCOMPARABLE, [])
    reduced = max(report.reduced for report in reports)
    if math.isclose(reduced, first_reduced, rel_tol=GROSS):
        causes = [rank for rank, report in enumerate(reports) if dominates(report.again, reduced, len(reports))]
        return Verdict(Finding.SAME, causes)
    return Verdict(Finding.REDUCTION if len(known) == len(reports) else Finding.INCOMPARABLE, [])


def dominates(own: float, reduced: float, world_size: int) -> bool:
    """Whether a rank's gradients account for a large share of the average."""
    return own >= reduced * max(1 - GROSS, world_size / 4)
