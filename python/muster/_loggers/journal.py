"""The newest values that a rank has logged to one run, in a file that outlives the process."""

from __future__ import annotations

import contextlib
import itertools
import json
import math
import os
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from .._recovery.rank import say
from . import process
from .repeats import Repeats, Row, of_last_training

FILE_BYTES_MAX = 8 << 20  # the size limit of each of a journal's two files
NEW_ROWS_MAX = 10_000  # after so many new rows, no repetition is expected any more
BATCH_ROWS = 1000  # read at first; more than TensorBoard's queue holds
BEFORE_FIRST_STEP = re.compile(rb"\n(\[0,.*)")
LOSS_TOLERANCE = 1e-3


class Journal:
    """The journal of one attempt. Any thread may use it.

    earlier: the newest rows of other attempts that this attempt may repeat, the oldest first; older ones are read when needed
    is_new_process: this process has not logged to the run before, so the last rows may be missing there
    """

    def __init__(self, library: str, place: str, attempt: str, former: Journal | None) -> None:
        self._library, self.attempt = library, attempt
        self._path = process.file(library, place)
        self._lock = threading.RLock()
        self._file: int | None = None
        self._size = self._new_rows = 0
        self._has_differed = False
        self.is_new_process = former is None or former._path != self._path
        if former:
            former.close()
        text = b"".join(path.read_bytes() for path in (self._path.with_suffix(".old"), self._path) if path.exists())
        rows = (row for row in _rows(_lines_backwards(text)) if row.attempt != attempt)
        self._unread = of_last_training(rows, 0 if self.is_new_process else process.step() - 1)
        self.earlier: list[Row] = []
        self._repeats = Repeats(())
        self._read(BATCH_ROWS)
        # Each start may repeat what the first start has logged before its first step.
        self._of_starts = Repeats(row for row in _rows(BEFORE_FIRST_STEP.findall(text)) if row.attempt != attempt)

    def _read(self, count: int) -> bool:
        rows = list(itertools.islice(self._unread, count))[::-1]
        self.earlier[:0] = rows
        self._repeats.add_older(rows)
        return bool(rows)

    def read_back(self, is_needed: Callable[[Row], bool]) -> None:
        """Extends `earlier` until its oldest row is not needed."""
        with self._lock:
            while self.earlier and is_needed(self.earlier[0]) and self._read(len(self.earlier)):
                pass

    def repeated(self, label: Any, values: Mapping[str, Any]) -> dict[str, Row]:
        """The keys that have been logged at this point before, with their rows."""
        if not self.earlier:
            return {}
        step = process.step()
        with self._lock:
            self.read_back(lambda row: row.step >= step if step else _is_at_or_after(row.label, label))
            rows_by_key = {key: self._take(key, label, step, value) for key, value in values.items()}
        return {key: row for key, row in rows_by_key.items() if row}

    def _take(self, key: str, label: Any, step: int, value: Any) -> Row | None:
        row = self._repeats.take(key, label, step, value)
        if row and not row.step:
            self._of_starts.take(key, label, step, value)
        return row or (None if step else self._of_starts.take(key, label, step, value))

    def keeps_first(self, values: Mapping[str, Any], rows: Mapping[str, Row]) -> None:
        """The library cannot replace a value. Warns if a redone loss differs from the first."""
        for key, row in rows.items():
            first, now = row.values[key], values[key]
            is_loss = "loss" in key.lower() and isinstance(first, (int, float)) and isinstance(now, (int, float))
            if is_loss and not self._has_differed and not math.isclose(first, now, rel_tol=LOSS_TOLERANCE):
                self._has_differed = True
                say(
                    f"{self._library} keeps the first values of the steps that are redone, although they differ:"
                    f" {key} at step {row.step if row.label is None else row.label} was {first:.6g} and is now {now:.6g}"
                )

    def record(self, label: Any, values: dict[str, Any], mark: Any) -> None:
        """Called before the library gets the values. The line break comes first, which ends a line that a kill has cut short."""
        line = b"\n" + json.dumps(Row(process.step(), self.attempt, label, values, mark), separators=(",", ":")).encode()
        with self._lock:
            if self._file is None:
                process.make_folder(self._path.parent)
                self._file = os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
                self._size = os.fstat(self._file).st_size
            self._size += os.write(self._file, line)
            if self._size > FILE_BYTES_MAX:
                self.close()
                self._path.replace(self._path.with_suffix(".old"))
            self._new_rows += 1
            if self._new_rows == NEW_ROWS_MAX:
                self.earlier, self._repeats, self._unread = [], Repeats(()), iter(())

    def close(self) -> None:
        """The next row opens the file again."""
        with self._lock:
            if self._file is not None:
                os.close(self._file)
                self._file = None


def _lines_backwards(text: bytes) -> Iterator[bytes]:
    end = len(text)
    while end > 0:
        start = text.rfind(b"\n", 0, end)
        yield text[start + 1 : end]
        end = start


def _rows(lines: Iterable[bytes]) -> Iterator[Row]:
    for line in lines:
        with contextlib.suppress(ValueError, TypeError):  # a kill has cut the line short
            yield Row(*json.loads(line))


def _is_at_or_after(label: Any, other: Any) -> bool:
    """Compares by the script's own count. A row without a count gives no evidence."""
    return isinstance(other, (int, float)) and other > 0 and (not isinstance(label, (int, float)) or label >= other)


class Journals:
    """The journals of one library, by the folder or id of the run."""

    def __init__(self, library: str) -> None:
        self._library = library
        self._journals: dict[str, Journal] = {}

    def of(self, place: str) -> tuple[Journal | None, bool]:
        """Also returns whether this attempt asks for the first time. A process without a rank has no journal."""
        attempt, journal = process.attempt(), self._journals.get(place)
        if attempt is None or (journal and journal.attempt == attempt):
            return journal if attempt else None, False
        journal = self._journals[place] = Journal(self._library, place, attempt, journal)
        return journal, True

    def close(self, place: str) -> None:
        if place in self._journals:
            self._journals[place].close()


def plain_value(value: Any) -> Any:
    """Returns the value as JSON can hold it, or None for a value such as an image."""
    if isinstance(value, Mapping):
        return {str(key): plain_value(each) for key, each in value.items()}
    if hasattr(value, "item") and hasattr(value, "shape") and math.prod(value.shape) == 1:
        value = value.item()
    return value if isinstance(value, (int, float, str)) else None
