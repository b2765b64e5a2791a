"""A signal to a whole job, as Slurm sends it, reaches each rank, which has to live on until its state is saved.
The agent decides: it knows whether the job ends or only one rank was signalled. The script's own handler waits meanwhile."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

ASK_FOR_THE_END = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
USUAL = (signal.SIG_DFL, signal.default_int_handler)
CLEAN_UP_SECONDS = 5.0  # as the grace period after a failure, in the Java class StopBudget

_passing: set[int] = set()  # signals that `pass_on` has sent, and that have not arrived yet
_framework_errors: list[BaseException] = []
_clean_up = threading.RLock()  # held by a clean-up, or by the thread that ends the process


class Signals:
    """Holds back the signals that ask this process to end, from the script's handlers too."""

    def __init__(self, outlives: Callable[[int], bool], awaits_step: bool = False) -> None:
        """outlives: whether this process may continue; called on a thread of its own
        awaits_step: the step in flight has to end, also if the script has no handler"""
        self._outlives, self._awaits_step = outlives, awaits_step
        self.heard = 0  # the newest signal, unless it was for this rank alone and has been passed on
        self._held: dict[int, bool] = {}
        self._is_released = False
        self.take()
        os.register_at_fork(after_in_child=self.restore)  # loaders end as they always do

    def take(self, only_own: bool = False) -> None:
        """Installs Muster's handlers, also in place of the handlers that the script has set since the last call.

        only_own: a signal for which the script has set no handler is left as it is"""
        if threading.current_thread() is not threading.main_thread():
            return  # Python lets only the main thread set handlers
        for number in ASK_FOR_THE_END:
            handler = handler_of(number)
            if has_own_handler(number) or (handler in USUAL and not only_own):
                signal.signal(number, _Held(self, handler))

    def restore(self) -> None:
        """Gives the signals back to the handlers that they had."""
        for number in ASK_FOR_THE_END:
            if self.holds(number):
                signal.signal(number, handler_of(number))

    def holds(self, number: int) -> bool:
        """False if the script has set another handler since `take`."""
        handler = signal.getsignal(number)
        return isinstance(handler, _Held) and handler.signals is self

    def release(self) -> int:
        """From now on signals do what they would without Muster; any thread. Returns the signal that was held back, or 0."""
        self._is_released, number = True, self.heard
        return number if self._held.pop(number, False) else 0

    def holds_back(self, number: int) -> bool:
        """Runs between two instructions of the main thread, which may hold any lock."""
        if number in _passing:
            _passing.discard(number)
            self.heard = self.heard if self._is_released else 0
            return False
        self.heard = number
        if self._is_released:
            return False
        self._held[number] = True
        if self._is_released:  # meanwhile, by another thread
            return not self._held.pop(number, False)
        if (self._awaits_step or is_handled(number)) and callable(signal.getsignal(signal.SIGCHLD)):
            signal.signal(signal.SIGCHLD, lambda *_: None)  # a scheduler signals loader workers too, and PyTorch would raise at their end
        threading.Thread(target=self._ask, args=(number,), daemon=True, name="muster-signal").start()
        return True

    def _ask(self, number: int) -> None:
        if not self._outlives(number):
            os._exit(128 + number)


class _Held:
    """Muster's handler, which wraps the former handler of a signal."""

    def __init__(self, signals: Signals, former: Any) -> None:
        self.signals, self.former = signals, former

    def __call__(self, number: int, frame: FrameType | None) -> None:
        is_chained = signal.getsignal(number) is not self  # a later handler of the script calls its predecessor
        if not is_chained and self.signals.holds_back(number):
            return
        if callable(self.former):
            self.former(number, frame)
        elif not is_chained:
            os._exit(128 + number)


def handler_of(number: int) -> Any:
    """The handler that the signal would have without Muster."""
    handler = signal.getsignal(number)
    return handler.former if isinstance(handler, _Held) else handler


def is_handled(number: int) -> bool:
    """Whether the script gets to run code at this signal: a handler, or the clean-up after a `KeyboardInterrupt`."""
    return callable(handler_of(number))


def has_own_handler(number: int) -> bool:
    """Whether the script, or one of its libraries, has set a handler."""
    return is_handled(number) and handler_of(number) not in USUAL


def pass_on(number: int) -> None:
    """Has the main thread run the script's handler; any thread. On the main thread, this raises what the handler raises."""
    if isinstance(signal.getsignal(number), _Held):
        _passing.add(number)
    signal.pthread_kill(threading.main_thread().ident or 0, number)


@contextlib.contextmanager
def sigterm_raises(error: BaseException) -> Iterator[None]:
    """For a framework that, without Muster, turns SIGTERM into this exception."""
    _framework_errors.append(error)
    try:
        yield
    finally:
        _framework_errors.pop()


def framework_error(number: int) -> BaseException | None:
    """The exception that ends a stopped training whose script does not handle the signal."""
    return _framework_errors[-1] if _framework_errors and number == signal.SIGTERM else None


@contextlib.contextmanager
def clean_up() -> Iterator[None]:
    """Encloses code that writes files after an error. A lost peer causes both that error and the end of this process, so the two
    coincide. A SIGTERM without a handler ends the process after the block, and so does a thread in `after_clean_up`."""
    heard: list[int] = []

    def note(number: int, _: FrameType | None) -> None:
        heard.append(number)

    with _clean_up:
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            signal.signal(signal.SIGTERM, note)
        try:
            yield
        finally:
            if signal.getsignal(signal.SIGTERM) is note:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)
            if heard:
                signal.raise_signal(signal.SIGTERM)


@contextlib.contextmanager
def after_clean_up() -> Iterator[None]:
    """Encloses the end of the process; any thread. Waits for a `clean_up` that has begun, and lets none begin."""
    is_held = _clean_up.acquire(timeout=CLEAN_UP_SECONDS)
    try:
        yield
    finally:
        if is_held:
            _clean_up.release()
