"""Hang detection for a loop that does not say where it evaluates, saves or waits for data.

The loop's ranks are in the phase RUNNING, which has no time limit. They show the agent their true phase only in a standstill: each
rank of the run sleeps inside a training step or waits for the others, so that no rank is left that could release them.
"""

from __future__ import annotations

import collections
import os
import time
from collections.abc import Callable
from types import FrameType

from .._agent import work
from .._agent.page import ControlPage, Phase
from .._agent.pending import collective_pending
from .._agent.stacks import WatchedThread
from .._agent.watch import WRITES
from .._before_script.muster_store import StoreConnection
from .rank import say

PERIODS_PER_HANG = 8
PERIOD_SECONDS_MIN = 0.5  # longer than the time between two looks
PERIODS_KEPT = 3  # the clocks of hosts differ
BUSY_SHARE = 0.2  # of a core

# Within these files a rank waits for data, a compiler, another program or a person, also in the middle of a step.
EXCUSES = (
    *(*work.EXCUSES, "/torch/utils/data/", "/queue.py", "/socket.py", "/ssl.py", "/selectors.py", "/concurrent/futures/"),
    *("/torch/distributed/rpc/", "/subprocess.py", "/multiprocessing/pool.py", "/connection.py", "/compile_fx.py", "/triton/", WRITES),
)


class OwnLoopPage(ControlPage):
    """While `is_running`, this page hides from the agent the phases that `PhaseWatch` sees."""

    is_running = False
    newest = Phase.COMPUTING

    def phase(self, phase: Phase) -> None:
        self.is_running = phase == Phase.RUNNING
        super().phase(phase)

    def seen(self, phase: Phase) -> bool:
        self.newest = phase
        return self.is_running or bool(super().seen(phase))

    def reveal(self, is_stuck: bool) -> None:
        with self._phases:
            if self.is_running:
                self._ints[38] = self.newest if is_stuck else Phase.RUNNING


class StandstillWatch:
    """The training thread creates the watch, and another thread calls `look` repeatedly.

    Stalled ranks count themselves in the store in each period of the wall clock, so a rank that moves again has nothing to take back.
    """

    def __init__(self, page: OwnLoopPage, seconds: float, ranks: int, connect: Callable[[], StoreConnection | None]) -> None:
        self._page, self._seconds, self._ranks, self._connect = page, seconds, ranks, connect
        self._period_seconds = max(PERIOD_SECONDS_MIN, seconds / PERIODS_PER_HANG)
        self._thread = WatchedThread.current()
        self._store: StoreConnection | None = None
        self._periods: collections.deque[int] = collections.deque(maxlen=PERIODS_KEPT)
        self._place: object = None
        self._ticks: int | None = None
        self._since = self._spent = 0.0
        self._period = 0
        self._has_warned = False

    def look(self, now: float) -> None:
        """now: on the wall clock"""
        frame, acting = self._thread.sample()
        before, self._place = self._place, acting and (acting.f_code, acting.f_lasti, self._page.step())
        former, self._period = self._period, int(now / self._period_seconds)
        if frame is None or self._place != before or (self._period != former and self._works()):
            self._since = now
            self._periods.clear()
            self._page.reveal(False)
        elif self._period != former and now - self._since >= self._seconds:
            self._page.reveal(self._is_stuck(self._thread.frames()))

    def _works(self) -> bool:
        """Whether the process has worked since the last call. A thread that waits for a GPU spins."""
        status = self._thread.status()
        ticks, self._ticks = self._ticks, status.ticks
        spent, self._spent = self._spent, time.process_time()
        is_busy = not status.sleeps or ticks != self._ticks or self._spent - spent > BUSY_SHARE * self._period_seconds
        return is_busy and not collective_pending()

    def _is_stuck(self, stack: list[FrameType]) -> bool:
        is_excused = any(part in frame.f_code.co_filename for frame in stack for part in EXCUSES) or self._thread.waits_for_child()
        is_in_step = in_step(stack)
        if not is_excused and (is_in_step or self._page.newest == Phase.WAITING):
            return self._all_stand() and is_in_step
        if not self._has_warned:
            self._has_warned = True
            say(
                f"this rank has stood at {os.path.basename(stack[0].f_code.co_filename)}:{stack[0].f_lineno} for {self._seconds:g} s;"
                " it may be waiting for a reason, so it is left alone. To have such a rank restarted, call muster.step in the loop"
            )
        return False

    def _all_stand(self) -> bool:
        if self._ranks == 1:
            return True
        try:
            self._store = store = self._store or self._connect()
            if store is None:
                return False
            store.add(f"standstill/{self._period}", 1)
            self._periods.append(self._period)
            return any(store.add(f"standstill/{each}", 0) == self._ranks for each in self._periods)
        except (OSError, RuntimeError):  # the store closes with the generation
            self._store = None
            return False


def in_step(stack: list[FrameType]) -> bool:
    """Whether the frames, the innermost first, are those of a backward pass, an update, or a model that is being trained."""
    model = None
    for frame in stack:
        file, function = frame.f_code.co_filename, frame.f_code.co_name
        if file.endswith(("/torch/autograd/__init__.py", "/deepspeed/runtime/engine.py")) and function in ("backward", "step"):
            return True
        if file.endswith("/torch/optim/optimizer.py") and function == "wrapper":
            if len(frame.f_locals.get("args", ())) == 1 and not frame.f_locals.get("kwargs"):  # a closure may do anything
                return True
        elif file.endswith("/torch/nn/modules/module.py") and "call" in function:
            model = frame.f_locals.get("self", model)
    return model is not None and model.training and any(parameter.requires_grad for parameter in model.parameters())
