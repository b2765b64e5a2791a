"""The notes that the processes of one host leave for each other in their shared folder."""

from __future__ import annotations

import contextlib
import hashlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .edition import revision

FIRST_STATE = "first state"


class Notes:
    """A note that cannot be written or read only makes a recovery slower."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def restart_as_whole(self, reason: str) -> None:
        """Later processes leave the framework alone."""
        self._write("restarted-as-whole", reason.encode())

    def why_as_whole(self) -> str | None:
        """The reason that was given to `restart_as_whole`."""
        reason = self._read("restarted-as-whole")
        return reason.decode() if reason else None

    def stop_following(self) -> None:
        """Later processes of a script that is restarted as a whole get no hooks."""
        self._write("unfollowed", b"")

    def is_followed(self) -> bool:
        return self._read("unfollowed") is None

    def note(self, subject: str, content: bytes = b"") -> None:
        """Leaves a note for the later processes of this host, until the script is reloaded."""
        self._write(_name_of(subject), content)

    def noted(self, subject: str) -> bytes | None:
        return self._read(_name_of(subject))

    def append(self, subject: str, content: bytes) -> None:
        """Adds to a note that other processes may add to at the same time."""
        with contextlib.suppress(OSError):
            descriptor = os.open(self._folder / _name_of(subject), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
            try:
                os.write(descriptor, content)
            finally:
                os.close(descriptor)

    def open(self, subject: str) -> int:
        """Returns the descriptor of a note that changes in each step; -1 if the note cannot be written."""
        try:
            return os.open(self._folder / _name_of(subject), os.O_WRONLY | os.O_CREAT, 0o600)
        except OSError:
            return -1

    def has(self, subject: str) -> bool:
        return self.noted(subject) is not None

    def is_first_state(self, gather: Callable[[Any], list[Any]], mark: str | None) -> bool:
        """Called by all ranks. Returns whether they load a state like the one with which this start began, also after a failure.

        mark: identifies the state, on at least one rank"""
        offers = gather((mark and hashlib.sha256(mark.encode()).digest(), self.noted(FIRST_STATE)))
        own = next((each for each, _ in offers if each), b"")
        first = next((each for _, each in offers if each is not None), own)
        self.note(FIRST_STATE, first)
        return bool(first == own)

    def begins_without_state(self) -> None:
        if not self.has(FIRST_STATE):
            self.note(FIRST_STATE, b"none")

    def is_news(self, line: str) -> bool:
        """True for the first process of this host that asks about this line."""
        try:
            os.mkdir(self._folder / f"said-{hashlib.sha256(line.encode()).hexdigest()[:16]}")
        except OSError as problem:
            return not isinstance(problem, FileExistsError)
        return True

    def _write(self, name: str, content: bytes) -> None:
        draft = self._folder / f"{name}.{os.getpid()}"
        with contextlib.suppress(OSError):
            draft.write_bytes(content)
            draft.replace(self._folder / name)

    def _read(self, name: str) -> bytes | None:
        try:
            return (self._folder / name).read_bytes()
        except OSError:
            return None

    def _remove(self, name: str) -> None:
        with contextlib.suppress(OSError):
            (self._folder / name).unlink()


def _name_of(subject: str) -> str:
    return f"note-{revision()}-{hashlib.sha256(os.fsencode(subject)).hexdigest()[:32]}"
