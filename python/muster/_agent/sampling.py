"""How often a rank's activity is sampled for the master's search for stragglers, and what each sample counts for. Pure.

Each sample takes the interpreter from the training thread. A new straggler slows the steps of all ranks, so while the step time is
steady, a few samples keep a running mean up to date.
"""

from __future__ import annotations

import collections
from collections.abc import Iterable

# Odd numbers, so that the samples do not fall in step with training.
LOOK_SECONDS = 0.065
CALM_LOOK_SECONDS = 0.237
CALM_WAITING_SHARE = 0.2
STEADY_AFTER_SECONDS = 30  # the master compares ten seconds, twice in a row
STEADY_STRETCH = 4
AVERAGED_SECONDS = 120
STEP_CHANGE = 1.25
RECENT_STEPS = 5


class Sampling:
    """The sampling schedule of one rank. Activities are numbered from 0.

    waiting: the activity of a rank that waits for others
    """

    def __init__(self, activities: int, waiting: int) -> None:
        self._shares, self._waiting = [0.0] * activities, waiting
        self._seconds = 0.0  # since the step time last changed
        self._steps_ns: collections.deque[int] = collections.deque(maxlen=RECENT_STEPS)
        self._step = self._usual_ns = 0

    def stepped(self, step: int, duration_ns: int) -> None:
        """Takes the newest step. A single slow one, such as one with a snapshot, is no change."""
        if step == self._step:
            return
        self._step = step
        self._steps_ns.append(duration_ns)
        median_ns = sorted(self._steps_ns)[len(self._steps_ns) // 2]
        if not self._usual_ns / STEP_CHANGE <= median_ns <= self._usual_ns * STEP_CHANGE:
            self._usual_ns, self._seconds = median_ns, 0.0

    def spent(self, activity: int, seconds: float) -> Iterable[tuple[int, float]]:
        """Takes a sample. Returns the seconds since the last one, by activity."""
        self._seconds += seconds
        weight = min(1.0, seconds / min(self._seconds, AVERAGED_SECONDS)) if seconds > 0 else 0.0
        self._shares = [share * (1 - weight) for share in self._shares]
        self._shares[activity] += weight
        return [(each, share * seconds) for each, share in enumerate(self._shares)] if self._is_steady() else [(activity, seconds)]

    def pause_seconds(self) -> float:
        """Until the next sample."""
        return look_seconds(self._shares[self._waiting]) * (STEADY_STRETCH if self._is_steady() else 1)

    def _is_steady(self) -> bool:
        return self._seconds >= STEADY_AFTER_SECONDS


def look_seconds(waiting_share: float) -> float:
    """The interval that gives the time without waits as precisely as a calm rank's. Its relative variance grows with these odds."""
    odds, calm_odds = (share / max(1e-9, 1 - share) for share in (max(waiting_share, CALM_WAITING_SHARE), CALM_WAITING_SHARE))
    return max(LOOK_SECONDS, CALM_LOOK_SECONDS * calm_odds / odds)
