"""Finds ranks that wait for ever because their collectives do not match.

A rank that has waited for other ranks for nearly the shortest hang timeout posts a report, and so does a rank that has
ended. The last rank to post compares the reports and notifies the master. A rank that computes, sleeps or is stopped posts
nothing, so an ordinary hang is left to the agent. The training thread is never involved.
"""

from __future__ import annotations

import contextlib
import os
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from .._agent.agent import Agent
from .._agent.stacks import WatchedThread
from . import collective_report, collective_sites, gloo_abort
from .collective_board import Board
from .collective_verdict import decide

HANG_FLOOR = "hang-floor"  # in seconds; as in the Java class TrainingChecks
LOOK_SECONDS = 0.25
HEAD_START_SECONDS = 3.0  # ahead of the agent, which mistakes a wait in an extension's collective for a hang in the rank's own code
ASK_SECONDS = 1.0  # a waiting rank asks this often whether gloo is aborting another rank
ABORT_SECONDS = 3.0  # for which an abort waits for the reports of the other ranks
DELIVERY_SECONDS = 1.0  # for which the abort then waits, so that the master receives the verdict before the exit


class Membership(NamedTuple):
    """A rank's place in one generation.

    since_ns: when the rank began to join, on the wall clock
    locate: returns the store's host and port, and the prefix of the generation's keys
    is_over: whether the generation has ended, at the latest after so many seconds
    """

    generation: int
    rank: int
    world_size: int
    since_ns: int
    locate: Callable[[], tuple[str, int, str]]
    is_over: Callable[[float], bool]


@contextlib.contextmanager
def _tolerated() -> Iterator[None]:
    """The store closes with the generation, and a PyTorch may record in another format. The agent still finds a hang."""
    try:
        yield
    except Exception:  # noqa: BLE001
        if os.environ.get("MUSTER_DEBUG", "0") not in ("", "0"):
            print(f"muster: cannot compare the ranks' collectives:\n{traceback.format_exc()}", file=sys.stderr, flush=True)


class CollectiveWatch:
    """The training thread creates a watch for each generation."""

    def __init__(self, agent: Agent, page: Any, member: Membership) -> None:
        self._link, self._page, self._member = agent.link, page, member
        self._process, self._thread = os.getpid(), WatchedThread.current()
        floor = float(agent.checks.get(HANG_FLOOR, 0))
        self._patience = max(floor * 0.75, floor - HEAD_START_SECONDS)
        self._lock = threading.RLock()  # of the board
        self._board: Board | None = None
        self._posted = self._ended = self._exits = self._aborted = False
        self.active = bool(floor) and member.world_size > 1 and collective_report.C10D in sys.modules
        if self.active:
            threading.Thread(target=self._watch, daemon=True, name="muster-collectives").start()
            if not collective_report.uses_cuda():  # NCCL's watchdog must be able to abort while the interpreter is blocked
                gloo_abort.precede_with(self._aborts)

    def ends(self) -> None:
        """This rank calls no more collectives, and its process stays."""
        self._ended = True

    def exits(self) -> None:
        """The process ends. NCCL would let the other ranks wait for it, whereas gloo gives them an error."""
        posts = self.active and os.getpid() == self._process and collective_report.uses_cuda() and not hasattr(sys, "last_value")
        self._ended = self._exits = True
        if posts:
            with _tolerated():
                self._post()

    def close(self) -> None:
        """The group is being left."""
        self.active = False
        gloo_abort.restore()

    def _watch(self) -> None:
        place: object = None
        moved = asked = time.monotonic()
        with _tolerated():
            while not self._member.is_over(min(LOOK_SECONDS if self._posted else ASK_SECONDS, self._patience / 8)) and self.active:
                before, place, now = place, self._place(), time.monotonic()
                if place != before:
                    moved = asked = now
                    self._withdraw()
                elif self._posted:
                    continue
                elif now - moved >= self._patience:
                    moved = now
                    if self._ended or self._is_blocked():
                        self._post()
                elif now - asked >= ASK_SECONDS:
                    asked = now
                    if self._another_aborts():
                        self._post()
        with _tolerated():
            self._withdraw()  # a script may make a new group in the same generation
        with self._lock:
            if self._board:
                self._board.close()
                self._board = None

    def _place(self) -> object:
        """Changes when the training thread moves. A loop of calls looks the same at every look, but the thread wakes in it."""
        if self._ended:
            return "ended"
        frame, switches = self._thread.sample().own, 0
        if frame and "/torch/" in frame.f_code.co_filename and not collective_report.uses_cuda():  # CUDA spins while it waits
            switches = self._thread.switches()
        return frame and (frame.f_code, frame.f_lasti), self._page.step(), switches

    def _stack(self) -> list[collective_sites.Frame]:
        return collective_sites.stack_of(self._thread.sample().own)

    def _is_blocked(self) -> bool:
        entries = collective_report.recorded(self._member.since_ns, stacks=False)
        recent = any(time.time_ns() - entry["time_created_ns"] < self._patience * 1e9 for entry in entries)
        return not recent and collective_report.is_blocked(self._stack(), entries)

    def _another_aborts(self) -> bool:
        waits = not collective_report.uses_cuda() and bool(collective_sites.function_in(self._stack()))
        return waits and self._add("aborts", 0) > 0

    def _connected(self) -> Board:
        self._board = self._board or Board(*self._member.locate())
        return self._board

    def _add(self, counter: str, amount: int) -> int:
        with self._lock:
            return self._connected().add(counter, amount)

    def _post(self) -> None:
        with self._lock:
            entries = collective_report.recorded(self._member.since_ns, stacks=not self._ended)
            report = collective_report.report(self._page.step(), self._stack(), entries)
            self._connected().post(self._member.rank, report._replace(ended=self._ended, aborted=self._aborted))
            self._add("waits", int(not self._ended))
            count, self._posted = self._add("posted", int(not self._posted)), True
            if count == self._member.world_size and self._add("waits", 0):  # when all have just ended, no rank reads the reports
                self._judge()

    def _withdraw(self) -> None:
        with self._lock:
            if self._posted and not (self._exits or self._aborted):
                self._posted = False
                self._connected().post(self._member.rank, None)
                self._add("posted", -1)

    def _judge(self) -> None:
        with self._lock:
            size = self._member.world_size
            verdict = decide(self._connected().reports(size), size)
            if verdict and self._add("verdicts", 1) == 1:
                found = {"generation": self._member.generation, "kind": "collective-mismatch", "soundStep": verdict.step - 1}
                self._link.send("anomaly", **found, **verdict._asdict())

    def _aborts(self) -> None:
        """Runs on gloo's thread. The process ends when this returns, so a store that does not answer must not delay the exit."""
        self._aborted = True
        thread = threading.Thread(target=self._explain_abort, daemon=True, name="muster-abort")
        thread.start()
        thread.join(2 * ABORT_SECONDS + DELIVERY_SECONDS)

    def _explain_abort(self) -> None:
        is_over = self._member.is_over
        with _tolerated():
            if is_over(0):
                return
            self._add("aborts", 1)
            self._post()
            deadline = time.monotonic() + ABORT_SECONDS
            while not self._add("verdicts", 0):
                if is_over(LOOK_SECONDS):
                    return
                if time.monotonic() > deadline:
                    self._judge()
            is_over(DELIVERY_SECONDS)
