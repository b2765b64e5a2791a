"""A signal to a whole job, as Slurm sends it, reaches each rank, which has to live on until its state is saved.
The agent decides: it knows whether the job ends or only one rank was signalled."""

from __future__ import annotations

import os
import signal
import threading
import types
import typing

ASK_FOR_THE_END = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
USUAL = (signal.SIG_DFL, signal.default_int_handler)


class Signals:
    """Takes the place of what would end this process; handlers of the script's own stay."""

    def __init__(self, outlives: typing.Callable[[int], bool]) -> None:
        """outlives: whether this process may go on; called on a thread of its own"""
        self._outlives = outlives
        self._former: dict[int, typing.Any] = {}
        if threading.current_thread() is not threading.main_thread():
            return  # Python lets only that one set handlers
        for number in ASK_FOR_THE_END:
            if signal.getsignal(number) in USUAL:
                self._former[number] = signal.signal(number, self._heard)
        os.register_at_fork(after_in_child=self.restore)  # loaders end as they always do

    def restore(self) -> None:
        for number, handler in self._former.items():
            if signal.getsignal(number) == self._heard:
                signal.signal(number, handler)
        self._former = {}

    def _heard(self, number: int, frame: types.FrameType | None) -> None:
        """Between two instructions of the main thread, which may hold any lock."""
        threading.Thread(target=self._ask, args=(number,), daemon=True, name="muster-signal").start()

    def _ask(self, number: int) -> None:
        if not self._outlives(number):
            os._exit(128 + number)
