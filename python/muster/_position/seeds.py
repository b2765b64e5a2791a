"""Records the seeds with which a stream shuffles, so that a recovery reads the epoch in the order of the first time.

A seed is recorded where a generator gets it, so the clock, the process id and `os.urandom` stay as they are for all code.
Loader workers take seeds too, so the processes of a rank share one log.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import io
import marshal
import os
import tempfile
from typing import Any, Dict, List, Tuple

from torch.utils.data import get_worker_info

SEEDS_MAX = 32  # of one function in one process and epoch; later seeds from the system are derived from the recorded seeds
NO_WORKER = -1

Key = Tuple[int, str]  # the loader's worker, and the function that has asked
Recorded = Dict[Key, List[Any]]


class SeedLog:
    """The seeds of the newest pass over a loader. The log outlives passes, as persistent workers do.

    in_workers: loader workers take part; they do not for a map-style dataset, whose order the sampler decides
    """

    def __init__(self) -> None:
        self._owner = os.getpid()
        self._file: Any = None
        self._offset = 0
        self._forget(b"", False, False)

    def _forget(self, replayed: bytes, is_midway: bool, in_workers: bool) -> None:
        self._replayed: Recorded = marshal.loads(replayed) if replayed else {}
        self._taken: Recorded = {}
        self._derived: dict[Key, int] = {}
        self._recorded: bytes | None = replayed
        self._is_midway, self.in_workers = is_midway, in_workers

    def begin(self, replayed: bytes, is_midway: bool, in_workers: bool) -> None:
        """A pass is opened.

        replayed: the result of `recorded` when this pass was first read
        is_midway: the loader continues from a state of its own, and may derive other seeds from that state than from its start"""
        if self._file is None:
            self._file = open(_anonymous_file(), "rb", buffering=0)  # noqa: SIM115 - it lives as long as this object
            fcntl.fcntl(self._file, fcntl.F_SETFL, os.O_APPEND)
        self._append((replayed, is_midway, in_workers))

    def recorded(self) -> bytes:
        """Empty if no process has taken a seed."""
        self._read_on()
        if self._recorded is None:
            seeds = {key: max(self._replayed.get(key, []), taken, key=len) for key, taken in self._taken.items()}
            self._recorded = marshal.dumps({**self._replayed, **seeds})
        return self._recorded

    def take(self, function: str, given: Any) -> Any:
        """Returns the seed to use instead of `given`, which is None for a seed from the system."""
        worker = get_worker_info() if os.getpid() != self._owner else None
        self._read_on()
        if os.getpid() != self._owner and not (worker and self.in_workers):
            return given
        key = worker.id if worker else NO_WORKER, function
        taken, replayed = self._taken.get(key, []), self._replayed.get(key, [])
        if len(taken) >= SEEDS_MAX:
            return self._derive(key) if given is None else given
        is_replayed = len(taken) < len(replayed) and (given is None or not self._is_midway)
        seed = replayed[len(taken)] if is_replayed else _number(os.urandom(8)) if given is None else given
        self._append((key, seed))
        return seed

    def _derive(self, key: Key) -> int:
        self._derived[key] = self._derived.get(key, 0) + 1
        return _number(hashlib.blake2b(repr((self._taken[key], self._derived[key])).encode(), digest_size=8).digest())

    def _append(self, entry: tuple[Any, ...]) -> None:
        with contextlib.suppress(OSError):  # Without memory a seed is not replayed, which the comparison of the batches finds.
            os.write(self._file.fileno(), marshal.dumps(entry))
        self._read_on()

    def _read_on(self) -> None:
        size = os.fstat(self._file.fileno()).st_size if self._file else 0
        if size <= self._offset:
            return
        entries, start = io.BytesIO(os.pread(self._file.fileno(), size - self._offset, self._offset)), self._offset
        with contextlib.suppress(EOFError):  # also within an entry that another process is writing
            while True:
                self._apply(marshal.load(entries))
                self._offset = start + entries.tell()

    def _apply(self, entry: tuple[Any, ...]) -> None:
        if isinstance(entry[0], bytes):
            self._forget(*entry)
        else:
            self._taken.setdefault(entry[0], []).append(entry[1])
            self._recorded = self._recorded if self._is_midway else None

    def __getstate__(self) -> dict[str, Any]:
        """Called for a worker that is spawned instead of forked."""
        return {**vars(self), "_file": self._file and f"/proc/{self._owner}/fd/{self._file.fileno()}"}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state, _file=None, in_workers=False)
        with contextlib.suppress(OSError, TypeError):  # TypeError: no pass has begun
            self._file, self.in_workers = open(state["_file"], "a+b", buffering=0), state["in_workers"]  # noqa: SIM115


def _anonymous_file() -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create("muster-seeds")
    descriptor, path = tempfile.mkstemp()  # Pythons that were built for an old C library
    os.unlink(path)
    return descriptor


def _number(digits: bytes) -> int:
    """All generators take 63 bits."""
    return int.from_bytes(digits, "big") >> 1
