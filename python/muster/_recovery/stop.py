"""Ends a stopped run at a point that all ranks agree on, with no message between ranks until a stop is requested.

Ranks count the points at which they could end, mostly the ends of steps. When the agent sends `halt`, a thread of each
rank votes for the first point that its rank has not passed, and the highest vote wins. A rank waits at a point only for
the votes, never for another rank's training thread, which may be blocked in a collective.

A signal alone ends nothing, since it does not tell a stop from a restart. The agent decides: after `revoke` the signal has its
usual effect at once, and a rank that was the only one to get a signal is killed, unless its script handles that signal.

After Muster's save, a script that handles the signal gets it and continues, as it would under torchrun.
"""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import threading
import time
from typing import Callable, NoReturn

import torch.distributed as dist

from .._agent import script, signals
from .._snapshots import store
from . import ballot, rank
from .ballot import REFUSED
from .rank import tolerated

SIGNAL_SECONDS = 5.0  # for the main thread to handle the signal that follows `halt`
LOOK_SECONDS = 0.01
PASSED_ON = (*signals.ASK_FOR_THE_END, signal.SIGUSR1, signal.SIGUSR2)  # a stop may reach the ranks as any of these

# The share of the stop timeout for which the script's signal waits for the next point. A handler may need the remainder to save.
HANDLER_PATIENCE, INTERRUPT_PATIENCE = 0.25, 0.9

_stop: Stop | None = None


class Stop:
    """A process has one instance. All methods without an underscore are for the training thread."""

    def __init__(self) -> None:
        self._agent = script.connected()
        self._changed = threading.Condition()
        self._passed = 0
        self._halted = False
        self._last: int | None = None  # the point that the ranks have agreed on
        self._obstacle: Callable[[], str] | None = None
        self._signals = signals.Signals(self._ask, awaits_step=True)
        self._is_saving = self._is_handed_over = False
        self.is_over = False  # Muster has saved, and the script continues
        os.register_at_fork(after_in_child=lambda: setattr(self, "_obstacle", None))
        self._agent.listen(self._on_command)

    def enter(self, obstacle: Callable[[], str]) -> None:
        """Holds back the signals, until `leave`.

        obstacle: says on another thread, at a stop, why this rank will not get to a saved point; empty if the rank will
        """
        self._obstacle = obstacle
        self._signals.take()

    def leave(self) -> None:
        self._obstacle = None
        self._signals.restore()
        self.postpone()

    @property
    def obstacle(self) -> Callable[[], str] | None:
        """As given to `enter`; None after `leave`."""
        return self._obstacle

    def reached(self) -> bool:
        """Passes a point. Returns True if all ranks save at this point, and then call `end`."""
        with self._changed:
            self._changed.wait_for(lambda: not self._halted or self._last is not None)
            self._passed += 1
            self._is_saving = self._last is not None and self._last != REFUSED and self._passed >= self._last and not self.is_over
            return self._is_saving

    def postpone(self) -> None:
        """The ranks will save at a later point, for which the script's handler does not wait for long."""
        with self._changed:
            self._is_saving = False
            self._changed.notify_all()

    def end(self, line: str) -> None:
        """Returns only to a script that handles the signal. Otherwise no code of the script may take the model for finished."""
        if self.is_over:
            return
        self.is_over = True
        if _ranks() > 1:
            dist.barrier()  # the line says that every rank has written its part
        rank.say_for_all(line)
        number = self._await_signal()
        if signals.is_handled(number) if number else _has_handler_for_others():
            self._hand_over()
            return
        rank.this().at_stop.close()
        error = signals.framework_error(number)
        if error:
            self._announce()
            raise error
        sys.stdout.flush()
        self._exit()

    def _await_signal(self) -> int:
        """The agent sends the signal after `halt`. Returns 0 if it is not one of the signals that are held back."""
        deadline = time.monotonic() + SIGNAL_SECONDS / 5
        while not self._signals.heard and time.monotonic() < deadline:
            time.sleep(LOOK_SECONDS)
        return self._signals.heard

    def _exit(self) -> NoReturn:
        with signals.after_clean_up():
            os._exit(128 + (self._signals.heard or signal.SIGTERM))

    def _ask(self, number: int) -> bool:
        try:
            self._agent.link.send("signalled", signal=number, handled=signals.is_handled(number))
        except OSError:
            return False
        return True

    def _announce(self) -> int:
        """The script's grace period begins. Returns the signal that was held back, or 0."""
        with contextlib.suppress(OSError):
            self._agent.link.send("handling", signal=self._signals.heard or signal.SIGTERM)
        return self._signals.release()

    def _hand_over(self) -> None:
        """Lets the signal have its usual effect, once; any thread."""
        with self._changed:
            was_handed_over, self._is_handed_over = self._is_handed_over, True
        if was_handed_over:
            return
        number = self._announce()
        if number and signals.is_handled(number):
            signals.pass_on(number)
        elif number:
            self._exit()

    def _on_command(self, kind: str) -> None:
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
        threading.Thread(target=self._lose_patience, daemon=True, name="muster-patience").start()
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

    def _lose_patience(self) -> None:
        """Gives the script its signal within a long step or an evaluation. If the script continues, Muster still saves at the point."""
        seconds = rank.this().stop_seconds
        time.sleep(seconds * HANDLER_PATIENCE)
        if not signals.has_own_handler(self._signals.heard or signal.SIGTERM):
            time.sleep(seconds * (INTERRUPT_PATIENCE - HANDLER_PATIENCE))
        with self._changed:
            self._changed.wait_for(lambda: not self._is_saving)
            if signals.is_handled(self._signals.heard or signal.SIGTERM):
                self._hand_over()

    def _find_obstacle(self) -> str:
        obstacle = self._obstacle
        if obstacle is None:
            return "training is not under way"
        if not self._signals.holds(signal.SIGTERM):
            return "the script has set its handler of SIGTERM during the training, so saving is left to it"
        return obstacle()

    def _stand_aside(self, seconds: float) -> None:
        """Lets the signal have its usual effect, also while the main thread is blocked and runs no handler.

        seconds: how long to wait first; 0 at a restart, whose signal is always SIGTERM
        """
        self._hand_over()
        time.sleep(seconds)
        is_fatal = self._signals.holds(signal.SIGTERM) and not signals.is_handled(signal.SIGTERM)
        if is_fatal and self._signals.heard != signal.SIGINT and not (seconds and _has_handler_for_others()):
            self._exit()


def _has_handler_for_others() -> bool:
    """Whether a signal other than SIGTERM may have gone to a handler of the script."""
    return any(signals.has_own_handler(number) for number in PASSED_ON if number != signal.SIGTERM)


def _ranks() -> int:
    return dist.get_world_size() if dist.is_available() and dist.is_initialized() else 1


def _agree(vote: int, generation: int) -> int:
    size = _ranks()
    if size == 1:
        return vote
    return ballot.agree(vote, (os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"])), generation, dist.get_rank(), size)


def adopt(stop_seconds: float, run_folder: str) -> None:
    """Makes this process a rank that is restarted as a whole, and whose snapshots a stop can end at."""
    if not rank.hooked():
        rank.adopt(rank.Rank(stop_seconds, run_folder))
        store.stop_points = SnapshotPoints()


@tolerated("save at a stop")
def enter(obstacle: Callable[[], str] = str) -> None:
    """Training begins; see `Stop.enter`."""
    global _stop
    _stop = _stop or Stop()
    _stop.enter(obstacle)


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


def postpone() -> None:
    if _stop:
        _stop.postpone()


def end(line: str) -> None:
    """See `Stop.end`."""
    assert _stop is not None
    _stop.end(line)


def is_over() -> bool:
    """Whether `end` has been called."""
    return _stop is not None and _stop.is_over


class SnapshotPoints:
    """The steps after which a snapshot can be taken. They count unless another caller has entered."""

    def reached(self) -> bool:
        return rank.hooked() and reached_by_default(_no_obstacle)

    def end(self, line: str) -> None:
        end(line)

    def leave(self) -> None:
        if _stop and _stop.obstacle is _no_obstacle:
            _stop.leave()


def _no_obstacle() -> str:
    return ""
