"""Tells an error that restored state has caused from an error of the script."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable
from typing import Any

from .._patching import Patches
from .._recovery import own_errors, rank
from .._snapshots.choice import MISMATCH, RAISED
from . import _resuming

PASSED, ERRED = "passed by rank %d", "raised by rank %d after step %d"  # subjects of the host's notes


class ResumedErrors:
    """A step that an earlier process has passed raises no error of the script, unless by chance. So an error in a redone step counts
    as a failed load, and a second such error discards the snapshot.

    is_outside: whether a peer, a network, a disk or memory has caused an error
    fail: reports a failed load with its tag, and ends the process
    """

    def __init__(self, number: int, is_outside: Callable[[Exception], bool], fail: Callable[[str, str], None]) -> None:
        self._number, self._is_outside, self._fail = number, is_outside, fail
        self._notes, self._patches = _resuming.host_notes(), Patches()
        self._before = int(self._notes.noted(PASSED % number) or 0)  # the newest step that an earlier process has passed
        self._file = self._notes.open(PASSED % number)
        self._first = self._step = 0
        self._restored = ""

    def resumed(self, step: int, restored: str) -> None:
        """restored: names the script's objects that the snapshot of this step has changed"""
        self._first, self._step, self._restored = step, step, restored
        self._patches.wrap(sys, "excepthook", self._uncaught)

    def passed(self, step: int) -> None:
        self._step = step
        if step >= self._before:
            self.end()
            with contextlib.suppress(OSError):
                os.pwrite(self._file, b"%20d" % step, 0)

    def end(self) -> None:
        """Later errors say nothing about the snapshot from which this process has resumed."""
        self._patches.close()

    def _uncaught(self, plain: Callable[..., None], kind: type, error: BaseException, trace: Any) -> None:
        if not isinstance(error, Exception) or self._is_outside(error):
            plain(kind, error, trace)
            return
        restored = f"Muster has restored {self._restored}"
        if self._step >= self._before:
            rank.say(f"the following error has come in the first step after a resume, so its cause may not be the script. {restored}")
        plain(kind, error, trace)
        if self._step < self._before:
            subject = ERRED % (self._number, self._first)
            tag = MISMATCH if self._notes.has(subject) else RAISED
            self._notes.note(subject)
            self._fail(tag, f"a step that had run without an error has raised {own_errors.summary(error)} after the resume. {restored}")
