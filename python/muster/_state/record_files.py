"""Keeps the records of a host's ranks in files in its shared memory, which outlive the ranks."""

from __future__ import annotations

import contextlib
import os
import pickle
import struct
import time
import types
import weakref
import zlib
from typing import Any

from . import large_values
from .records import Record, split

COMMITS_KEPT = 2  # ranks that train together are at most one step apart
SNAPSHOTS_KEPT = 4
COPIED_BYTES_MAX = large_values.LARGE_BYTES // 4  # of a record whose copy costs less than avoiding it
HEADER = struct.Struct("<qqI")  # of a file: when it was written, and the size and checksum of its record


class RecordFiles:
    """The records of the ranks of one host.

    Those of each step are written in place, which takes a tenth of the time of replacing a file. A checksum tells a record
    that is torn or being written, and the one before it is in another file. Of a large value, a file has only the names of its chunks.
    """

    def __init__(self, folder: str) -> None:
        self._prefix = os.path.join(folder, "rank-")
        self._large = large_values.in_folder(folder)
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
        """Writes the record of a rank on another host."""
        self._write(self._path(record, f"mirrored{record.step % COMMITS_KEPT}"), record)

    def write_handed(self, record: Record) -> None:
        """Writes the record of a rank whose node is drained."""
        self._write(self._path(record, "handed"), record)

    def replace(self, record: Record) -> None:
        """For a committed record whose file may hold the only other record of the same step."""
        self._replace(record, record.step % COMMITS_KEPT)

    def pin(self, record: Record, snapshot: int) -> None:
        """Keeps a record as long as its snapshot, of which another host's copy may be the one that is read."""
        self._replace(record, f"saved{snapshot % SNAPSHOTS_KEPT}")

    def _replace(self, record: Record, slot: int | str) -> None:
        self._write(self._path(record, slot), record, unfinished=f"{self._prefix}new-{os.getpid()}")

    def _write(self, path: str, record: Record, unfinished: str | None = None) -> None:
        """unfinished: the file that is written, and then takes the place of `path`"""
        chunks, roots = self._large.files, {}
        try:
            file = self._opened(unfinished or path)
            if sum(map(len, record.values.values())) < COPIED_BYTES_MAX:
                content = pickle.dumps(tuple(record), protocol=4)
                os.pwritev(file, [HEADER.pack(time.monotonic_ns(), len(content), zlib.crc32(content)), content], 0)
            else:
                small, large = split(record)
                roots = chunks.link_to(os.path.basename(path), {name for value in large.values() for name in value.names})
                _write_in_pieces(file, (*small, {name: (value.names, len(value)) for name, value in large.items()}, roots))
            if unfinished:
                _close(self._open)
                os.replace(unfinished, path)
            if chunks.roots:
                chunks.prune(os.path.basename(path), roots)
        except OSError:  # a recovery reports the record as missing
            _close(self._open)

    def _opened(self, path: str) -> int:
        if path in self._open and not os.fstat(self._open[path]).st_nlink:  # it was deleted
            _close(self._open)
        if path not in self._open:
            self._open[path] = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
        return self._open[path]

    def _path(self, record: Record, slot: int | str) -> str:
        return f"{self._prefix}{record.rank}-{slot}"

    def committed(self, rank: int, step: int, tail: bool) -> Record | None:
        """The record in the slot of this step, which may be of another one.

        tail: the one from before the step's tail is wanted"""
        _, record = self._read(f"{self._prefix}{rank}-{step % COMMITS_KEPT}")
        return self._read(f"{self._prefix}{rank}-done{step % COMMITS_KEPT}")[1] if record and record.tail and not tail else record

    def read(self, rank: int | None = None, only_notes: bool = False) -> list[Record]:
        """All records of one rank, or of all, in the order in which they were written.

        only_notes: the uncommitted ones that ranks of this host have written"""
        folder, prefix = os.path.split(self._prefix if rank is None else f"{self._prefix}{rank}-")
        try:
            names = [name for name in os.listdir(folder) if name.startswith(prefix) and "-new-" not in name]
        except OSError:
            return []
        names = [name for name in names if "-open" in name] if only_notes else names
        found = sorted((self._read(os.path.join(folder, name)) for name in names), key=lambda each: each[0])
        return [record for _, record in found if record]

    def _read(self, path: str) -> tuple[int, Record | None]:
        """When it was written, and the record."""
        try:
            with open(path, "rb", buffering=0) as file:
                written, size, checksum = HEADER.unpack(file.read(HEADER.size))
                content = memoryview(file.read())[:size]
            if not size or len(content) != size or zlib.crc32(content) != checksum:
                return written, None
            fields, count = pickle.loads(content), len(Record._fields)
            record, (large, roots) = Record(*fields[:count]), fields[count:] or ({}, {})
            self._large.files.link_from(os.path.basename(path), roots)
        except (OSError, struct.error):
            return 0, None
        record.values.update({name: self._large.value(*each) for name, each in large.items()})
        return written, record


def _write_in_pieces(file: int, fields: tuple[Any, ...]) -> None:
    pieces: list[bytes] = []
    pickle.dump(fields, types.SimpleNamespace(write=pieces.append), protocol=4)
    size = checksum = 0
    for piece in pieces:
        checksum = zlib.crc32(piece, checksum)
        begin = size
        while size < begin + len(piece):  # Linux writes less than 2 GiB in one call.
            size += os.pwrite(file, memoryview(piece)[size - begin :], HEADER.size + size)
    os.pwrite(file, HEADER.pack(time.monotonic_ns(), size, checksum), 0)


def _close(files: dict[str, int]) -> None:
    while files:
        with contextlib.suppress(OSError):
            os.close(files.popitem()[1])
