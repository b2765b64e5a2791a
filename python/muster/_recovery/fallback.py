"""Takes a run to the next lower recovery level. The process ends as if it were killed, so no state that an error has left is used, but the
master counts no failure."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NoReturn

from .._agent import signals
from .._agent.fencing import FENCED
from .._agent.link import Link
from .._agent.page import ControlPage
from .._patching import LASTING
from .._state.notes import Notes
from . import levels, own_errors

RETIRES = "[retires]"  # as in the Java class Retirement
REPLACED = "a new process takes the place of one without a rank"


class Fallback:
    """The fallback of this process to a lower recovery level. Any thread may use it.

    page: the control page, once the process has one
    can_restart_as_whole, is_as_whole: the script can run, or runs, without recovery in place
    """

    def __init__(self) -> None:
        self.page: ControlPage | None = None
        self.can_restart_as_whole = self.is_as_whole = False
        self._worker: int | None = None  # the process that is guarded; its forks are not
        self._stepping_down = threading.RLock()
        self._after_end: Callable[[str], None] | None = None

    @contextlib.contextmanager
    def guarding(self) -> Iterator[None]:
        """Encloses all work of a managed worker. From the first call on, the other threads are guarded too."""
        if self._worker is None:
            self._worker = os.getpid()
            LASTING.wrap(threading, "excepthook", self._thread_failed)
        try:
            yield
        except Exception as error:
            self.if_own(error)
            raise

    def _thread_failed(self, plain: Callable[[Any], object], failure: Any) -> None:
        self.if_own(failure.exc_value)
        plain(failure)

    def if_own(self, error: BaseException | None) -> None:
        """Steps down if the error is Muster's."""
        reason = own_errors.explanation(error)
        if reason:
            self.step_down(reason)

    def if_from_recovery(self, error: BaseException, now: levels.ScriptError) -> None:
        """Restarts the script as a whole if recovering in place may cause its error."""
        notes, subject = _notes(), f"error after step {now.step}"
        first = notes.noted(subject)
        if not first:
            notes.note(subject, json.dumps(now).encode())
        elif levels.blames_recovery(now, levels.ScriptError(*json.loads(first))):
            self.restart_as_whole(f"each recovery has ended with {own_errors.summary(error)}")

    def script_ended(self, on_error: Callable[[str], None]) -> None:
        """No new process could help any more, and this process has yet to close the script's files.

        on_error: called instead of stepping down, with the reason"""
        with self._stepping_down:
            self._after_end = on_error

    def step_down(self, reason: str) -> None:
        """Returns only if there is no level left."""
        if self._worker != os.getpid():
            return
        with self._stepping_down:
            if self._after_end:
                self._after_end(reason)
                return
            notes = _notes()
            generation, step = (self.page.generation(), self.page.step()) if self.page else (0, 0)
            subject = "setback" if generation else "setback without a rank"
            former = notes.noted(subject)
            setback = levels.counted(generation, step, reason, levels.Setback(*json.loads(former)) if former else None)
            level = levels.after(setback, self.is_as_whole, self.can_restart_as_whole)
            if level is None:
                return
            notes.note(subject, json.dumps(setback).encode())
            now = "new processes continue from the state in memory"
            if level is levels.Level.OWN_CHECKPOINT:
                if not self.is_as_whole:
                    self.restart_as_whole(reason)
                notes.stop_following()
                now = levels.UNFOLLOWED
            line = f"{now if generation else REPLACED}, because {reason}"
            if notes.is_news(line):
                _send("tuned", text=line)
            retire(reason)

    def restart_as_whole(self, reason: str) -> NoReturn:
        """The new processes print the reason."""
        _notes().restart_as_whole(reason)
        retire(reason)


FALLBACK = Fallback()


def retire(reason: str) -> NoReturn:
    """The master starts a new process, and counts no failure."""
    with signals.after_clean_up():
        _send("failed", generation=0, step=-1, error=f"{RETIRES} {reason}")
        exit_at_once(FENCED)


def exit_at_once(code: int) -> NoReturn:
    """No `finally` block and no exit handler runs."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(Exception):
            stream.flush()
    os._exit(code)


def _notes() -> Notes:
    return Notes(Path(os.environ["MUSTER_SOCKET"]).parent)


def _send(kind: str, **fields: Any) -> None:
    with contextlib.suppress(OSError):
        environment = os.environ
        link = Link.newest or Link(environment["MUSTER_SOCKET"], environment["MUSTER_WORKER"], environment["MUSTER_TOKEN"])
        link.send(kind, **fields)
