"""Finds and replaces single records in TensorBoard's event files."""

from __future__ import annotations

import contextlib
import io
import struct
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from tensorboard.compat.proto.event_pb2 import Event, SessionLog
from tensorboard.summary.writer.record_writer import RecordWriter

HEADER_BYTES, FOOTER_BYTES = 12, 4  # the length and its checksum; the checksum of the data


class Key(NamedTuple):
    tag: str
    step: int
    wall_time: float


def key_of(event: Any) -> Key | None:
    return Key(event.summary.value[0].tag, event.step, event.wall_time) if len(event.summary.value) == 1 else None


def is_purge(event: Any) -> bool:
    """Whether TensorBoard discards what precedes it from its step on, as for `purge_step`."""
    return bool(event.HasField("session_log") and event.session_log.status == SessionLog.START)


class EventFiles:
    """The wanted records of one folder, as they are at its construction."""

    def __init__(self, folder: str, wanted: Collection[Key]) -> None:
        self._places: dict[Key, tuple[Path, int]] = {}
        self._purges: list[tuple[int, float]] = []
        for path in sorted(Path(folder).glob("*tfevents*")):
            for offset, event in _events(path):
                key = key_of(event)
                if key and key in wanted:
                    self._places[key] = path, offset
                elif is_purge(event):
                    self._places = {key: place for key, place in self._places.items() if key.step < event.step}
                    self._purges.append((event.step, event.wall_time))

    def has_lost(self, key: Key) -> bool:
        return key not in self._places and not any(key.step >= step and key.wall_time <= time for step, time in self._purges)

    def replace(self, event: Any) -> bool:
        """Returns whether the files have an event with this key. One of another size, such as an image, stays as it is."""
        key = key_of(event)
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
