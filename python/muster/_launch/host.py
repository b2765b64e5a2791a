"""What the processes of one host tell each other through their shared folder."""

from __future__ import annotations

import base64
import contextlib
import fcntl
import hashlib
import os
from pathlib import Path

from .._state.hyperparameters import revision
from .record import Record


class HostNotes:
    """A note that cannot be written or read only makes a recovery slower."""

    def __init__(self, socket: Path) -> None:
        self._folder = socket.parent
        self._from_other_nodes = socket.with_suffix(".prelude").name  # as in the Java class PreludeFile
        self._training = os.open(self._folder / "script-trains", os.O_CREAT | os.O_RDWR, 0o600)

    def trains(self, training: bool) -> None:
        """Tells whether this process is training. A lock ends with its process, and forked loaders do not inherit it."""
        fcntl.lockf(self._training, fcntl.LOCK_EX if training else fcntl.LOCK_UN, 1, os.getpid())

    def _others_train(self) -> bool:
        try:
            fcntl.lockf(self._training, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError:
            return True
        fcntl.lockf(self._training, fcntl.LOCK_UN)
        return False

    def offer(self, record: Record) -> bytes | None:
        """Lets spares run the prelude ahead, if the record allows it. Returns what it has offered."""
        if not record.suits_spares() or self.is_withdrawn(record):
            self._remove("prelude")
            return None
        signed = record.dumps()
        self._write("prelude", signed)
        return signed

    def offered(self) -> Record | None:
        """The record with which a new process runs ahead. None unless ranks are training, here or on other nodes: a
        process that is needed now does better with its true rank."""
        signed = self._read("prelude") if self._others_train() else base64.b64decode(self._read(self._from_other_nodes) or b"")
        record = Record.loads(signed) if signed else None
        return None if record is None or self.is_withdrawn(record) else record

    def withdraw(self, record: Record) -> None:
        """No further spare runs ahead with this record, and those that have done so are of no use."""
        self._write(f"prelude-withdrawn-{record.generation}", b"")
        self._remove("prelude")

    def is_withdrawn(self, record: Record) -> bool:
        """Since `withdraw`."""
        return self._read(f"prelude-withdrawn-{record.generation}") is not None

    def restart_as_whole(self, reason: str) -> None:
        """Later processes leave the framework alone."""
        self._write("restarted-as-whole", reason.encode())

    def why_as_whole(self) -> str | None:
        """The reason that was given to `restart_as_whole`."""
        reason = self._read("restarted-as-whole")
        return reason.decode() if reason else None

    def note(self, subject: str, content: bytes = b"") -> None:
        """For the later processes of this host, until the script is reloaded."""
        self._write(_name_of(subject), content)

    def noted(self, subject: str) -> bytes | None:
        return self._read(_name_of(subject))

    def has(self, subject: str) -> bool:
        return self.noted(subject) is not None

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
