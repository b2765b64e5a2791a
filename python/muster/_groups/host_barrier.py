"""A barrier through a file in shared memory, for ranks that arrive within milliseconds. One of gloo takes a millisecond or more."""

from __future__ import annotations

import fcntl
import os
import struct
import time

STATE = struct.Struct("<qq")  # the newest round, and the ranks that have arrived in it
ABANDONED = -1
SPIN_SECONDS = 0.01
MISSES_MAX = 4  # in a row; after that only one round in `RETRY_ROUNDS` is tried
RETRY_ROUNDS = 64


class HostBarrier:
    """The same result on all ranks. A longer wait is left to a collective, which notices lost ranks and mismatched calls.

    file: open; its state lies at `offset`, and that byte is locked
    """

    def __init__(self, file: int, offset: int, ranks: int) -> None:
        self._file, self._offset, self._ranks = file, offset, ranks
        self._round, self._misses = -1, 0

    def passes(self) -> bool:
        """Whether all ranks have arrived. If not, all of them must call a collective next."""
        self._round += 1
        if not self._round:  # an earlier start of the run may have left the file
            self._write(ABANDONED)
            return False
        if self._misses >= MISSES_MAX and self._round % RETRY_ROUNDS:
            return False
        arrived, deadline = self._update(arrives=True), time.monotonic() + SPIN_SECONDS
        while 0 < arrived < self._ranks:
            os.sched_yield()
            is_late = time.monotonic() > deadline
            if is_late or self._read() != arrived:  # a read without the lock may be torn
                arrived = self._update(abandons=is_late)
        self._misses = self._misses + 1 if arrived == ABANDONED else 0
        return arrived != ABANDONED

    def _update(self, arrives: bool = False, abandons: bool = False) -> int:
        fcntl.lockf(self._file, fcntl.LOCK_EX, 1, self._offset)
        try:
            arrived = self._read()
            if 0 <= arrived < self._ranks and (arrives or abandons):
                arrived = arrived + 1 if arrives else ABANDONED
                self._write(arrived)
            return arrived
        finally:
            fcntl.lockf(self._file, fcntl.LOCK_UN, 1, self._offset)

    def _read(self) -> int:
        """A rank in a later round has passed this one, since a collective would still wait for this rank."""
        newest, arrived = STATE.unpack(os.pread(self._file, STATE.size, self._offset))
        return int(arrived) if newest == self._round else 0 if newest < self._round else self._ranks

    def _write(self, arrived: int) -> None:
        os.pwrite(self._file, STATE.pack(self._round, arrived), self._offset)
