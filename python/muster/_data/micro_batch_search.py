"""Which micro-batch makes the fastest steps: the sizes that are allowed are tried, each for some steps of the run
itself, which use as many samples as ever."""

from __future__ import annotations

import math
import statistics
from collections.abc import Generator
from typing import TYPE_CHECKING, NamedTuple

GAIN = 0.97  # of what a step took before: else no change is worth it
HOPELESS = 1.3  # times the fastest: what is smaller still is not tried
BEGINS = 5  # steps of a group that say little
SETTLES = 2  # after a change: memory is taken, code is compiled
FEWEST, MOST = 5, 50  # steps that a size is tried for, so that it has about so long:
SECONDS = 0.5


class Try(NamedTuple):
    """steps: that are measured, after so many that are not"""

    size: int
    settles: int
    steps: int


if TYPE_CHECKING:  # Python 3.8 cannot evaluate it
    Course = Generator[Try, float, int]


class SizeSearch:
    """Pure. Ranks that count the same steps and are told the same times always agree.

    size: the size of the micro-batch that the next step is to use
    told: a message with the newest finding, until the caller clears it; None: there is none
    """

    def __init__(self, sizes: list[int], accumulations: dict[int, int]) -> None:
        """sizes: ascending, at least two; accumulations: how often each is computed in a step"""
        self._accumulations = accumulations
        self.told: str | None = None
        self.done = False
        self._seen: list[float] = []
        self._course = self._tries(sizes)
        self._try = next(self._course)
        self.size = self._try.size

    def after(self, seconds: float) -> float | None:
        """A step took so long on this rank. What one takes with this size, once that is known; all ranks know
        it after the same step, and `judge` wants the slowest."""
        self._seen.append(seconds)
        if len(self._seen) < self._try.settles + self._try.steps:
            return None
        return statistics.median(self._seen[self._try.settles :])

    def judge(self, seconds: float) -> None:
        self._seen = []
        try:
            self._try = self._course.send(seconds)
            self.size = self._try.size
        except StopIteration as end:
            self.size = end.value
            self.done = True

    def _tries(self, sizes: list[int]) -> Course:
        largest = sizes[-1]
        took = {largest: (yield Try(largest, BEGINS, FEWEST))}
        steps = min(MOST, max(FEWEST, math.ceil(SECONDS / max(took[largest], 1e-9))))
        for size in reversed(sizes[:-1]):
            took[size] = yield Try(size, SETTLES, steps)
            if took[size] > HOPELESS * min(took.values()):
                break
        took[largest] = before = yield Try(largest, SETTLES, steps)  # as long as the others, and as late
        best = min(took, key=lambda size: took[size])
        others = ", ".join(f"{ms(took[size])} ms with size {size}" for size in took if size not in (best, largest))
        if took[best] > GAIN * before:
            others = ", ".join(f"{ms(took[size])} ms with size {size}" for size in took if size != largest)
            self.told = f"keeping {self._in_words(largest)}: a step takes {ms(before)} ms ({others})"
            return largest
        self.told = (
            f"switching to {self._in_words(best)}: a step takes {ms(took[best])} ms instead of {ms(before)} ms with size {largest}"
            + (f" ({others})" if others else "")
        )
        now = yield Try(best, SETTLES, 2 * steps)
        if now <= GAIN * before:
            return best
        self.told = f"returning to {self._in_words(largest)}: a step took {ms(now)} ms with size {best}, and {ms(before)} ms before"
        return largest

    def _in_words(self, size: int) -> str:
        times = self._accumulations[size]
        return f"micro-batch size {size}" + (f" with {times} gradient accumulation steps" if times > 1 else "")


def ms(seconds: float) -> str:
    return f"{1e3 * seconds:.3g}" if seconds < 1 else f"{1e3 * seconds:.0f}"
