"""Tells an error that restored state has caused from an error of the script."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable
from typing import Any

from .._patching import Patches
from .._recovery import own_errors, rank
from . import _resuming

PASSED, RAISED = "passed by rank %d", "raised by rank %d after step %d"  # subjects of the host's notes


class ResumedErrors:
    """A step that an earlier process has passed raises no error of the script, unless by chance. So the second error in the redone
    steps of one snapshot counts as a failed load.

    is_outside: whether a peer, a network, a disk or memory has caused an error
    give_up: reports why the snapshot is of no use, and ends the process
    """

    def __init__(self, number: int, is_outside: Callable[[Exception], bool], give_up: Callable[[str], None]) -> None:
        self._number, self._is_outside, self._give_up = number, is_outside, give_up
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
        subject, restored = RAISED % (self._number, self._first), f"Muster has restored {self._restored}"
        is_redone = self._step < self._before
        if is_redone and self._notes.has(subject):
            plain(kind, error, trace)
            self._give_up(f"a step that had run without an error raises {own_errors.summary(error)} after each resume. {restored}")
        if is_redone:
            self._notes.note(subject)
        rank.say(f"the following error has come soon after the resume from step {self._first}, so its cause may not be the script. {restored}")
        plain(kind, error, trace)
