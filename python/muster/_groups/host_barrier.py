"""A barrier through a file in shared memory, for ranks that arrive within milliseconds. One of gloo takes a millisecond or more."""

from __future__ import annotations

import ctypes
import fcntl
import mmap
import os
import struct
import time

STATE = struct.Struct("<qq")  # the newest round, and the ranks that have arrived in it
ABANDONED = -1
WAIT_SECONDS = 0.02
MISSES_MAX = 4  # in a row; after that only one round in `RETRY_ROUNDS` is tried
RETRY_ROUNDS = 64

WORD = struct.Struct("=i")  # follows the state: the low bits of the round while ranks wait in it, and otherwise negative
LOW_BITS = (1 << 31) - 1
SYS_FUTEX = {"x86_64": 202, "aarch64": 98, "ppc64le": 221}.get(os.uname().machine)
FUTEX_WAIT, FUTEX_WAKE = 0, 1
POLL_SECONDS = 0.0002  # on any other processor


class HostBarrier:
    """The same result on all ranks. A longer wait is left to a collective, which notices lost ranks and mismatched calls.

    file: open; its state is at `offset`, a multiple of four, and that byte is locked
    """

    def __init__(self, file: int, offset: int, ranks: int) -> None:
        self._file, self._offset, self._ranks = file, offset, ranks
        self._round, self._misses = -1, 0
        self._futex: _Futex

    def passes(self) -> bool:
        """Whether all ranks have arrived. If not, all of them must call a collective next."""
        self._round += 1
        if not self._round:  # an earlier start of the run may have left the file
            self._write(ABANDONED)
            self._futex = _Futex(self._file, self._offset + STATE.size)
            return False
        if self._misses >= MISSES_MAX and self._round % RETRY_ROUNDS:
            return False
        arrived, deadline = self._update(arrives=True), time.monotonic() + WAIT_SECONDS
        if arrived == self._ranks:
            self._futex.wake()
        while 0 < arrived < self._ranks:
            self._futex.wait(self._round & LOW_BITS, max(0.0, deadline - time.monotonic()))
            arrived = self._update(abandons=time.monotonic() >= deadline)
        if arrived == ABANDONED:
            self._futex.wake()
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
        word = self._round & LOW_BITS if 0 < arrived < self._ranks else -1
        os.pwrite(self._file, STATE.pack(self._round, arrived) + WORD.pack(word), self._offset)


class _Futex:
    """Lets processes sleep until a word of a file changes. Spinning would take a core from data loaders and other ranks."""

    def __init__(self, file: int, offset: int) -> None:
        self._word = ctypes.byref(ctypes.c_int32.from_buffer(mmap.mmap(file, offset + WORD.size), offset))
        self._syscall = ctypes.CDLL(None).syscall
        self._timeout = (ctypes.c_long * 2)()

    def wait(self, expected: int, seconds: float) -> None:
        """Returns at once if the word has another value, and may return early."""
        if SYS_FUTEX:
            self._timeout[0], self._timeout[1] = divmod(int(seconds * 1e9), 10**9)
            self._syscall(SYS_FUTEX, self._word, FUTEX_WAIT, expected, self._timeout)
        else:
            time.sleep(min(seconds, POLL_SECONDS))

    def wake(self) -> None:
        """All that wait."""
        if SYS_FUTEX:
            self._syscall(SYS_FUTEX, self._word, FUTEX_WAKE, LOW_BITS)
