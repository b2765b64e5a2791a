"""When the ranks save. Pure: all ranks give it the same figures, and so get the same answers."""

from __future__ import annotations

import math
from typing import NamedTuple

AUTO = -1
FIRST_STEPS = 8  # until a cost is known
STEPS_MAX = 1 << 20
SECOND_NS = 1_000_000_000
ROUND_NS_MIN, INTERVAL_NS_MAX = 10 * SECOND_NS, 1800 * SECOND_NS
UPTIME_NS_MIN = 600 * SECOND_NS  # an early failure says little about the next

# As in the Java class SaveBudget.
SNAPSHOTS_SHARE, ROUNDS_SHARE = 0.7, 0.1
SNAPSHOTS_PER_ROUND = 4


def meets(number: int, every: int, newest: int) -> bool:
    """Whether the ranks compare their intervals after this step. A new one follows a save, and reaches each rank at another
    step, so they also look for it 8, 16, 32, … steps later.

    newest: the step of the last save, or of the start"""
    since = number - newest
    return since > 0 and (number % every == 0 or (since >= FIRST_STEPS and since & (since - 1) == 0))


class Figures(NamedTuple):
    """The highest of all ranks. They pass from one start to the next with a snapshot.

    cost_ns: of a snapshot; 0: unknown
    trained_ns: in the whole run
    stored_ns: `trained_ns` at the last checkpoint
    """

    cost_ns: int = 0
    step_ns: int = 0
    trained_ns: int = 0
    stored_ns: int = 0


class Pace(NamedTuple):
    """For an unmanaged command, whose master chooses no intervals.

    memory_every, persist_ns: as configured
    """

    budget: float
    memory_every: int
    persist_ns: int
    restarts: int

    def every(self, figures: Figures) -> int:
        """Steps between two snapshots."""
        if self.memory_every != AUTO:
            return self.memory_every
        if not (figures.cost_ns and figures.step_ns):
            return FIRST_STEPS
        needed = math.ceil(self._least_ns(figures.cost_ns, SNAPSHOTS_SHARE, figures) / figures.step_ns)
        longest_ns = min(self.persist_ns, INTERVAL_NS_MAX) if self.persist_ns > 0 else INTERVAL_NS_MAX
        return _power_of_two(min(2 * needed - 1, longest_ns // figures.step_ns, STEPS_MAX))

    def persists(self, figures: Figures) -> bool:
        """Whether a snapshot that is made now goes to storage."""
        passed_ns = figures.trained_ns - figures.stored_ns
        if self.persist_ns != AUTO:
            return 0 < self.persist_ns <= passed_ns
        if figures.stored_ns:
            least_ns = self._least_ns(SNAPSHOTS_PER_ROUND * figures.cost_ns, ROUNDS_SHARE, figures)
        else:  # until the first, the loss of a host costs the whole run
            least_ns = min(self._least_ns(figures.cost_ns, ROUNDS_SHARE, figures), INTERVAL_NS_MAX / 2)
        return passed_ns >= max(least_ns, ROUND_NS_MIN)

    def _least_ns(self, cost_ns: int, share: float, figures: Figures) -> float:
        """After a failure, at most the interval that loses the least time (Young, 1974)."""
        fitting_ns = min(cost_ns / (share * self.budget), INTERVAL_NS_MAX)
        if not self.restarts:
            return fitting_ns
        return min(fitting_ns, math.sqrt(2 * cost_ns * max(figures.trained_ns, UPTIME_NS_MIN) / self.restarts))


def _power_of_two(most: int) -> int:
    return 1 << (max(1, most).bit_length() - 1)
