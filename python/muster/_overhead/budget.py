"""Measures the time that Muster takes from training, and paces the checks to fit `--overhead-budget`.

Bookkeeping keeps a recovery exact, so it runs in every step whatever it costs. The agent paces the snapshots. The checks divide
the remaining budget. Unless the state is sharded, a third of the budget is kept for costs that a rank cannot time: Muster's other
processes, and the caches that Muster's code displaces.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

DEFAULT = 0.01
BESIDE_SNAPSHOTS, BESIDE_SHARDED_SNAPSHOTS = 0.35, 0.2  # of the budget
CHECKS_MIN = 0.4  # the checks' part of that share, even if bookkeeping takes the whole share
RECENT_STEPS = 8
DEVICE_BYTES_PER_NS = 1000  # that a GPU is assumed to read; timing its kernels would wait for them

TRAINING, BOOKKEEPING, CHECKS, SNAPSHOTS = range(4)  # accounts

F = TypeVar("F", bound="Callable[..., Any]")


class Budget:
    """The overhead budget of one process. Each moment is charged to one account.

    spent_ns: by account
    step_ns: the median of the recent steps, so that a pause or an evaluation pays for no checks
    trained_ns: advances by `step_ns` in each step
    sampler_ns: the CPU time of the thread that samples the steps. That thread holds the GIL, so its time counts as bookkeeping
    """

    def __init__(self, now_ns: Callable[[], int] = time.monotonic_ns) -> None:
        self.spent_ns = [0, 0, 0, 0]
        self.step_ns = self.trained_ns = self.sampler_ns = self._charged_sampler_ns = 0
        self._now_ns, self._account, self._since_ns = now_ns, TRAINING, now_ns()
        self.restart(DEFAULT, is_sharded=False)

    def restart(self, fraction: float, is_sharded: bool) -> None:
        """A group begins."""
        self._fraction = fraction * (BESIDE_SHARDED_SNAPSHOTS if is_sharded else BESIDE_SNAPSHOTS)
        self._steps_ns: collections.deque[int] = collections.deque(maxlen=RECENT_STEPS)
        self._bookkeeping_ns: collections.deque[int] = collections.deque(maxlen=RECENT_STEPS)
        self._wait_ns = sys.maxsize  # the shortest wait in `awaiting_peers`
        self._at_commit: tuple[int, int] | None = None

    def switch(self, account: int) -> int:
        """Returns the account that was charged until now."""
        now_ns, former = self._now_ns(), self._account
        self.spent_ns[former] += now_ns - self._since_ns
        self._account, self._since_ns = account, now_ns
        return former

    @contextlib.contextmanager
    def awaiting_peers(self) -> Iterator[None]:
        """Encloses the wait for a small collective. Only the shortest wait is charged; any longer wait is another rank's own work."""
        former, began_ns = self.switch(TRAINING), self._since_ns
        try:
            yield
        finally:
            self.switch(former)
            self._wait_ns = min(self._wait_ns, self._since_ns - began_ns)
            own_ns = min(self._wait_ns, self.step_ns)
            self.spent_ns[TRAINING] -= own_ns
            self.spent_ns[former] += own_ns

    def read_on_device(self, size_bytes: int) -> None:
        """Charges the kernels of a check."""
        self.spent_ns[CHECKS] += size_bytes // DEVICE_BYTES_PER_NS

    def checks_ns(self) -> int:
        """The time that the checks have taken so far. The difference between two calls is the cost of one check."""
        self.switch(self._account)
        return self.spent_ns[CHECKS]

    def committed(self) -> None:
        self.switch(self._account)
        sampled_ns = self.sampler_ns - self._charged_sampler_ns
        self._charged_sampler_ns += sampled_ns
        self.spent_ns[BOOKKEEPING] += sampled_ns if self._at_commit else 0
        before, self._at_commit = self._at_commit, (self._since_ns, self.spent_ns[BOOKKEEPING])
        if before:
            self._steps_ns.append(self._at_commit[0] - before[0])
            self._bookkeeping_ns.append(self._at_commit[1] - before[1])
            self.step_ns = _median(self._steps_ns)
            self.trained_ns += self.step_ns

    def for_checks(self) -> float:
        """The share of the training time that all checks together may take."""
        bookkeeping = _median(self._bookkeeping_ns) / max(1, self.step_ns)
        return max(self._fraction - bookkeeping, self._fraction * CHECKS_MIN)

    def due_ns(self, cost_ns: float, share: float) -> float:
        """The `trained_ns` at which a check that has just run may run again.

        share: this check's share of `for_checks`"""
        return self.trained_ns + cost_ns / (share * self.for_checks())

    def stride(self, cost_ns: float, share: float) -> int:
        """As `due_ns`, but the number of steps until then."""
        return 1 + int(cost_ns / (share * self.for_checks() * self.step_ns)) if self.step_ns else 1


def _median(values: collections.deque[int]) -> int:
    return sorted(values)[(len(values) - 1) // 2] if values else 0


budget = Budget()


def charged(account: int) -> Callable[[F], F]:
    """Charges a function of the step to an account. A wait for the script's own GPU work is charged to `TRAINING`."""

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def call(*arguments: Any, **named: Any) -> Any:
            former = budget.switch(account)
            try:
                return function(*arguments, **named)
            finally:
                budget.switch(former)

        return call  # type: ignore[return-value]

    return decorate
