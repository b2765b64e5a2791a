"""Finds and replaces single records in TensorBoard's event files."""

from __future__ import annotations

import contextlib
import io
import itertools
import math
import mmap
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError
from tensorboard.compat.proto.event_pb2 import Event, SessionLog
from tensorboard.summary.writer.record_writer import RecordWriter

HEADER_BYTES, FOOTER_BYTES = 12, 4  # the length and its checksum; the checksum of the data
FIRST_RECORDS = 100


class Key(NamedTuple):
    tag: str
    step: int
    wall_time: float


def key_of(event: Any) -> Key | None:
    return Key(event.summary.value[0].tag, event.step, event.wall_time) if len(event.summary.value) == 1 else None


def is_purge(event: Any) -> bool:
    """Whether TensorBoard discards the earlier events from this event's step on, as for `purge_step`."""
    return bool(event.HasField("session_log") and event.session_log.status == SessionLog.START)


class EventFiles:
    """The records of one folder from a given event on, and the first records of each file, which a script logs before its steps.

    It reads older records only when asked for one, so that a long run costs no more than a short run."""

    def __init__(self, folder: str, since: Key | None) -> None:
        self._paths = sorted(Path(folder).glob("*tfevents*"))
        self._read(since)

    def _read(self, since: Key | None) -> None:
        self._places: dict[Key, tuple[Path, int]] = {}
        self._purges: list[tuple[int, float]] = []
        self._since = since.wall_time if since else math.inf
        first, start = self._locate(since) if since else (len(self._paths), 0)
        for number, path in enumerate(self._paths):
            head = itertools.islice(_events(path), FIRST_RECORDS if number <= first else None)
            for offset, event in itertools.chain(head, _events(path, start) if number == first else ()):
                key = key_of(event)
                if key:
                    self._places[key] = path, offset
                elif is_purge(event):
                    self._places = {key: place for key, place in self._places.items() if key.step < event.step}
                    self._purges.append((event.step, event.wall_time))

    def _locate(self, key: Key) -> tuple[int, int]:
        """Returns the file number and the offset of the last record with this key, or of the first record if no record has it."""
        for number, path in reversed(list(enumerate(self._paths))):
            for offset in _offsets_with_time(path, key.wall_time):
                if _key_at(path, offset) == key:
                    return number, offset
        return 0, 0

    def has_lost(self, key: Key) -> bool:
        return key not in self._places and not any(key.step >= step and key.wall_time <= time for step, time in self._purges)

    def replace(self, event: Any) -> bool:
        """Returns whether the files have an event with this key. An event of another size, such as an image, stays as it is."""
        key = key_of(event)
        if key and key not in self._places and key.wall_time <= self._since:
            self._read(key)
        if key is None or key not in self._places:
            return False
        path, offset = self._places[key]
        with contextlib.closing(_events(path, offset)) as events:
            former = next(events, (0, None))[1]
        if former is None or key_of(former) != key:  # the adapter for Lightning has shortened the file
            return False
        if former != event and former.ByteSize() == event.ByteSize():
            record = io.BytesIO()
            RecordWriter(record).write(event.SerializeToString())
            with open(path, "r+b", buffering=0) as file:
                file.seek(offset)
                file.write(record.getvalue())
        return True


def _offsets_with_time(path: Path, wall_time: float) -> Iterator[int]:
    """Searches from the end of the file. Records can only be parsed forwards, but each event begins with its wall time."""
    begin = Event(wall_time=wall_time).SerializeToString()
    with contextlib.suppress(OSError, ValueError), open(path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as data:
        at = data.rfind(begin, HEADER_BYTES)
        while begin and at >= 0:
            yield at - HEADER_BYTES
            at = data.rfind(begin, HEADER_BYTES, at)


def _key_at(path: Path, offset: int) -> Key | None:
    with contextlib.suppress(DecodeError, StopIteration), contextlib.closing(_events(path, offset)) as events:
        return key_of(next(events)[1])
    return None


def _events(path: Path, offset: int = 0) -> Any:
    """Yields the offset and the event of each whole record."""
    with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
        yield from _parsed(file, offset, path.stat().st_size)


def _parsed(file: Any, offset: int, size: int) -> Iterator[tuple[int, Any]]:
    file.seek(offset)
    while offset + HEADER_BYTES <= size:
        length = struct.unpack_from("<Q", file.read(HEADER_BYTES))[0]
        end = offset + HEADER_BYTES + length + FOOTER_BYTES
        if end > size:
            return
        yield offset, Event.FromString(file.read(length + FOOTER_BYTES)[:length])
        offset = end
