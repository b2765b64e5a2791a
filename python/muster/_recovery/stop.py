"""Ends a stopped run at a point that all ranks agree on, with no message between ranks until a stop is requested.

Ranks count the points at which they could end, mostly the ends of steps. When the agent sends `halt`, a thread of each
rank votes for the first point that its rank has not passed, and the highest vote wins. A rank waits at a point only for
the votes, never for another rank's training thread, which may be blocked in a collective.

A signal alone ends nothing, since it does not tell a stop from a restart. The agent does: after `revoke` the process
exits at once, and it kills a rank that was the only one to get a signal.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from datetime import timedelta
from typing import Any, Callable, NoReturn

import torch.distributed as dist

from .._agent import script
from .._agent.signals import ASK_FOR_THE_END, USUAL
from .._snapshots import store
from . import rank
from .rank import tolerated

VOTE_SECONDS = 5.0
SIGNAL_SECONDS = 5.0  # for the main thread to handle the signal that follows `halt`
PASSED_ON = (*ASK_FOR_THE_END, signal.SIGUSR1, signal.SIGUSR2)  # a stop may reach the ranks as any of these
REFUSED = 0  # the vote of a rank that cannot end at a point

_stop: Stop | None = None


class Stop:
    """One for the process. All methods without an underscore are for the training thread."""

    def __init__(self) -> None:
        self._agent = script.connected()
        self._changed = threading.Condition()
        self._passed = 0
        self._halted = False
        self._last: int | None = None  # the point that the ranks have agreed on
        self._obstacle: Callable[[], str] | None = None
        self._former: dict[int, Any] = {}
        self._heard = 0
        self._passive = False  # signals do what they would without Muster
        os.register_at_fork(after_in_child=self.leave)
        self._agent.listen(self._told)

    def enter(self, obstacle: Callable[[], str], framework_handler: bool = False) -> None:
        """Takes over the signals that the script does not handle, until `leave`.

        obstacle: says on another thread, at a stop, why this rank will not get to a saved point; empty if it will
        framework_handler: whether the handler of SIGTERM is the framework's own, and is replaced too
        """
        self._obstacle = obstacle
        if threading.current_thread() is threading.main_thread():
            for number in ASK_FOR_THE_END:
                if signal.getsignal(number) in USUAL or (framework_handler and number == signal.SIGTERM):
                    self._former[number] = signal.signal(number, self._signalled)

    def leave(self) -> None:
        self._obstacle = None
        for number, handler in self._former.items():
            if self._handles(number):
                signal.signal(number, handler)
        self._former = {}

    @property
    def obstacle(self) -> Callable[[], str] | None:
        """As given to `enter`; None after `leave`."""
        return self._obstacle

    def reached(self) -> bool:
        """Passes a point. Returns True if all ranks end at this one."""
        with self._changed:
            self._changed.wait_for(lambda: not self._halted or self._last is not None)
            self._passed += 1
            return self._last is not None and self._last != REFUSED and self._passed >= self._last

    def end(self, line: str) -> NoReturn:
        """Exits as the signal would have, so that no code of the script takes the model for a finished one."""
        if _ranks() > 1:
            dist.barrier()  # the line says that every rank has written its part
        rank.say_for_all(line)
        rank.this().at_stop.close()
        sys.stdout.flush()
        self._exit()

    def _exit(self) -> NoReturn:
        os._exit(128 + (self._heard or signal.SIGTERM))

    def _handles(self, number: int) -> bool:
        return bool(signal.getsignal(number) == self._signalled)

    def _signalled(self, number: int, frame: Any) -> None:
        """Runs between two instructions of the main thread, which may hold any lock."""
        self._heard = number
        if self._passive and number == signal.SIGINT:
            raise KeyboardInterrupt
        if self._passive:
            self._exit()
        if callable(signal.getsignal(signal.SIGCHLD)):  # a scheduler signals loader workers too, and PyTorch would raise at their end
            signal.signal(signal.SIGCHLD, lambda *_: None)
        threading.Thread(target=self._ask, daemon=True, name="muster-signal").start()

    def _ask(self) -> None:
        try:
            self._agent.link.send("signalled", signal=self._heard)
        except OSError:
            self._exit()

    def _told(self, kind: str) -> None:
        if self._halted:
            return
        if kind == "halt":
            self._halt()
        elif kind == "revoke":
            self._stand_aside(0)

    def _halt(self) -> None:
        with self._changed:
            self._halted = True
            point = self._passed + 1
        obstacle, last = "", REFUSED
        try:
            obstacle = self._find_obstacle()
            last = _agree(REFUSED if obstacle else point, self._agent.generation)
            if last == REFUSED and self._obstacle:
                rank.say_for_all(f"stopping without a checkpoint of this step: {obstacle or 'another rank cannot save it'}")
        except Exception as error:  # noqa: BLE001  # the rank has to end in any case
            rank.say_for_all(f"stopping without a checkpoint of this step: {obstacle or f'the ranks did not agree on one: {error!r}'}")
        with self._changed:
            self._last = last
            self._changed.notify_all()
        if last == REFUSED:
            self._stand_aside(SIGNAL_SECONDS)

    def _find_obstacle(self) -> str:
        obstacle = self._obstacle
        if obstacle is None:
            return "training is not under way"
        if not self._handles(signal.SIGTERM):
            return "the script handles SIGTERM itself, so saving is left to it"
        return obstacle()

    def _stand_aside(self, seconds: float) -> None:
        """Lets the signal have its usual effect, also while the main thread is blocked and runs no handler.

        seconds: how long to wait first; 0 at a restart, whose signal is always SIGTERM
        """
        self._passive = True
        if self._heard == signal.SIGINT and self._handles(signal.SIGINT):
            os.kill(os.getpid(), signal.SIGINT)
        elif self._heard:
            self._exit()
        time.sleep(seconds)
        theirs = seconds and any(not self._handles(number) and callable(signal.getsignal(number)) for number in PASSED_ON)
        if self._heard != signal.SIGINT and self._handles(signal.SIGTERM) and not theirs:
            self._exit()


def _ranks() -> int:
    return dist.get_world_size() if dist.is_available() and dist.is_initialized() else 1


def _agree(vote: int, generation: int) -> int:
    """The highest vote of all ranks, or REFUSED if one has refused. It has its own connection to the store."""
    size = _ranks()
    if size == 1:
        return vote
    ballot = dist.TCPStore(os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"]), timeout=timedelta(seconds=VOTE_SECONDS))
    key = f"muster/stop/{generation}/"
    ballot.set(f"{key}{dist.get_rank()}", str(vote))
    if ballot.add(key + "count", 1) == size:  # the last one to vote counts the votes
        votes = [int(ballot.get(f"{key}{number}")) for number in range(size)]
        ballot.set(key + "last", str(REFUSED if REFUSED in votes else max(votes)))
    return REFUSED if vote == REFUSED else int(ballot.get(key + "last"))


def adopt(stop_seconds: float, run_folder: str) -> None:
    """Makes this process a rank that is restarted as a whole, and whose snapshots a stop can end at."""
    if not rank.hooked():
        rank.adopt(rank.Rank(stop_seconds, run_folder))
        store.stop_points = SnapshotPoints()


@tolerated("save at a stop")
def enter(obstacle: Callable[[], str] = str, framework_handler: bool = False) -> None:
    """Training begins; see `Stop.enter`."""
    global _stop
    _stop = _stop or Stop()
    _stop.enter(obstacle, framework_handler)


def leave() -> None:
    if _stop:
        _stop.leave()


def reached() -> bool:
    return _stop is not None and _stop.reached()


def reached_by_default(obstacle: Callable[[], str]) -> bool:
    """As `enter` and `reached`, unless another caller has entered, whose points count instead."""
    if _stop is None or _stop.obstacle is None:
        enter(obstacle)
    return _stop is not None and _stop.obstacle is obstacle and _stop.reached()


def end(line: str) -> NoReturn:
    assert _stop is not None
    _stop.end(line)


class SnapshotPoints:
    """The steps after which a snapshot can be taken. They count unless another caller has entered."""

    def reached(self) -> bool:
        return rank.hooked() and reached_by_default(_no_obstacle)

    def end(self, line: str) -> NoReturn:
        end(line)

    def leave(self) -> None:
        if _stop and _stop.obstacle is _no_obstacle:
            _stop.leave()


def _no_obstacle() -> str:
    return ""
