"""What the processes of one host tell each other about the prelude."""

from __future__ import annotations

import base64
import fcntl
import os
from pathlib import Path

from .._state.notes import Notes
from .record import Record


class HostNotes(Notes):
    """Also the record with which spares run ahead."""

    def __init__(self, socket: Path) -> None:
        super().__init__(socket.parent)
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
