"""Keeps the records of a host's ranks in files in its shared memory, which outlive the ranks."""

from __future__ import annotations

import contextlib
import os
import struct
import time
import weakref
import zlib

from .records import LARGE_BYTES, Record, decode, encode, encode_in_pieces

COMMITS_KEPT = 2  # ranks that train together are at most one step apart
SNAPSHOTS_KEPT = 4
HEADER = struct.Struct("<qqI")  # of a file: when it was written, and the size and checksum of its record


class RecordFiles:
    """The records of the ranks of one host.

    Those of each step are written in place, which takes a tenth of the time of replacing a file. A checksum tells a record
    that is torn or being written, and the one before it is in another file.
    """

    def __init__(self, folder: str) -> None:
        self._prefix = os.path.join(folder, "rank-")
        self._notes = 0
        self._open: dict[str, int] = {}  # by path; opening a file takes as long as writing it
        weakref.finalize(self, _close, self._open).atexit = False  # type: ignore[misc]

    def write(self, record: Record) -> None:
        self._notes += not record.committed
        self._write(self._path(record, record.step % COMMITS_KEPT if record.committed else f"open{self._notes % 2}"), record)

    def write_after_tail(self, record: Record) -> None:
        """The record of the commit stays, since another rank may not get to the end of the tail."""
        self._write(self._path(record, f"done{record.step % COMMITS_KEPT}"), record)

    def write_mirrored(self, record: Record) -> None:
        """Of a rank on another host."""
        self._write(self._path(record, f"mirrored{record.step % COMMITS_KEPT}"), record)

    def write_handed(self, record: Record) -> None:
        """Of a rank whose node is drained."""
        self._write(self._path(record, "handed"), record)

    def replace(self, record: Record) -> None:
        """For a committed record whose file may hold the only other record of the same step."""
        self._replace(record, record.step % COMMITS_KEPT)

    def pin(self, record: Record, snapshot: int) -> None:
        """Keeps a record as long as its snapshot, of which another host's copy may be the one that is read."""
        self._replace(record, f"saved{snapshot % SNAPSHOTS_KEPT}")

    def _replace(self, record: Record, slot: int | str) -> None:
        unfinished = f"{self._prefix}new-{os.getpid()}"
        self._write(unfinished, record)
        _close(self._open)
        with contextlib.suppress(OSError):
            os.replace(unfinished, self._path(record, slot))

    def _write(self, path: str, record: Record) -> None:
        try:
            if path in self._open and not os.fstat(self._open[path]).st_nlink:  # it was deleted
                _close(self._open)
            if path not in self._open:
                self._open[path] = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
            if sum(map(len, record.values.values())) < LARGE_BYTES:
                content = encode(record)
                os.pwritev(self._open[path], [HEADER.pack(time.monotonic_ns(), len(content), zlib.crc32(content)), content], 0)
            else:
                _write_large(self._open[path], record)
        except OSError:  # a recovery reports the record as missing
            _close(self._open)

    def _path(self, record: Record, slot: int | str) -> str:
        return f"{self._prefix}{record.rank}-{slot}"

    def committed(self, rank: int, step: int, tail: bool) -> Record | None:
        """The record in the slot of this step, which may be of another one.

        tail: the one from before the step's tail is wanted"""
        _, record = _read(f"{self._prefix}{rank}-{step % COMMITS_KEPT}")
        return _read(f"{self._prefix}{rank}-done{step % COMMITS_KEPT}")[1] if record and record.tail and not tail else record

    def read(self, rank: int | None = None, only_notes: bool = False) -> list[Record]:
        """All records of one rank, or of all, in the order in which they were written.

        only_notes: the uncommitted ones that ranks of this host have written"""
        folder, prefix = os.path.split(self._prefix if rank is None else f"{self._prefix}{rank}-")
        try:
            names = [name for name in os.listdir(folder) if name.startswith(prefix) and "-new-" not in name]
        except OSError:
            return []
        names = [name for name in names if "-open" in name] if only_notes else names
        found = sorted((_read(os.path.join(folder, name)) for name in names), key=lambda each: each[0])
        return [record for _, record in found if record]


def _write_large(file: int, record: Record) -> None:
    size = checksum = 0
    for piece in encode_in_pieces(record):
        checksum = zlib.crc32(piece, checksum)
        begin = size
        while size < begin + len(piece):  # Linux writes less than 2 GiB in one call.
            size += os.pwrite(file, memoryview(piece)[size - begin :], HEADER.size + size)
    os.pwrite(file, HEADER.pack(time.monotonic_ns(), size, checksum), 0)


def _close(files: dict[str, int]) -> None:
    while files:
        with contextlib.suppress(OSError):
            os.close(files.popitem()[1])


def _read(path: str) -> tuple[int, Record | None]:
    """When it was written, and the record."""
    try:
        with open(path, "rb", buffering=0) as file:
            written, size, checksum = HEADER.unpack(file.read(HEADER.size))
            content = memoryview(file.read())[:size]
    except (OSError, struct.error):
        return 0, None
    return written, decode(content) if size and len(content) == size and zlib.crc32(content) == checksum else None
