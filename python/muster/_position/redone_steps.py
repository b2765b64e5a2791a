"""Compares each step that a recovery redoes with its first time, which a file in the host's shared memory remembers.

A step is known by its loss, and by the batch that was fetched last before it ended. That holds also for a loop that prefetches,
or that skips batches when it resumes.
"""

from __future__ import annotations

import contextlib
import math
import os
import struct
import zlib
from operator import ne
from typing import NamedTuple

from .._state import edition
from .fetches import Fetch, fetches
from .findings import RESTORE, Findings
from .marks import FIELDS_MAX, Verdict, compare

STEPS_KEPT = 8192
ENTRY = struct.Struct(f"<dqIqIIB{FIELDS_MAX}I3x")
LOSS_SHARE, LOSS_MIN = 0.01, 1e-5  # by which a loss may differ; bfloat16 rounds by 0.4 %


class Entry(NamedTuple):
    """loss: NaN if not known"""

    loss: float = math.nan
    step: int = -1
    generation: int = 0
    fetch: Fetch = Fetch()


class StepFile:
    """The newest steps of one rank. A file that cannot be used leaves nothing to compare.

    owner: distinguishes the training from other trainings, and from itself with other batches
    """

    def __init__(self, path: str, owner: str) -> None:
        self._file: int | None = None
        header = struct.pack("<I", zlib.crc32(os.fsencode(owner)))
        with contextlib.suppress(OSError):
            self._file = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
            if os.pread(self._file, len(header), 0) != header:
                os.ftruncate(self._file, 0)
                os.pwrite(self._file, header, 0)

    def read(self, step: int) -> Entry | None:
        content = b"" if self._file is None else os.pread(self._file, ENTRY.size, _place(step))
        if len(content) < ENTRY.size:
            return None
        loss, stored, generation, number, size, indices, count, *fields = ENTRY.unpack(content)
        return Entry(loss, step, generation, Fetch(number, size, indices, tuple(fields[:count]))) if stored == step and generation else None

    def write(self, step: int, generation: int, loss: float, fetch: Fetch) -> None:
        number, size, indices, fields = fetch
        padding = (0,) * (FIELDS_MAX - len(fields))
        self._write(step, ENTRY.pack(loss, step, generation, number, size, indices, len(fields), *fields, *padding))

    def write_loss(self, step: int, loss: float) -> None:
        self._write(step, struct.pack("<d", loss))

    def _write(self, step: int, content: bytes) -> None:
        try:
            if self._file is not None:
                os.pwrite(self._file, content, _place(step))
        except OSError:  # shared memory is full
            self.close()

    def close(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            os.close(file)


def _place(step: int) -> int:
    return (1 + step % STEPS_KEPT) * ENTRY.size


class RedoneSteps:
    """Compares the redone steps of one training in one generation.

    folder: a folder that the processes of this host share
    compares: False where steps are meant to get other batches than the first time
    is_exact: as for `Findings.loss`
    """

    def __init__(self, findings: Findings, folder: str, place: tuple[int, int, int], training: str, compares: bool = True) -> None:
        """place: the generation, the rank and the world size"""
        self._findings, (self._generation, rank, self._world_size) = findings, place
        owner = f"{os.environ.get('MUSTER_RUN_ID')} {edition.revision()} {edition.number} {self._world_size} {training}"
        self._file = StepFile(os.path.join(folder, f"steps-{rank}"), owner)
        self._is_first = compares and self._generation > 1
        self._before: Entry | None = None  # the first time of the step before, while steps are compared
        self._resumed, self.is_exact = Entry(), False
        self._first_loss: tuple[int, float] | None = None
        fetches.watch()

    def committed(self, step: int, loss: float | None) -> None:
        """loss: None if it is not known yet"""
        if self._is_first:
            self._is_first = False
            self._begin(step)
        if self._before:
            self._compare(step, self._before)
        self._file.write(step, self._generation, math.nan if loss is None else loss, fetches.newest)
        if self._first_loss and loss is not None:
            self._compare_loss(step, loss)

    def amend(self, step: int, loss: float) -> None:
        """The loss of a committed step has arrived from the GPU."""
        self._file.write_loss(step, loss)
        self._compare_loss(step, loss)

    def _begin(self, step: int) -> None:
        """Later losses may drift apart. A training that resumes between two epochs may shuffle differently without losing a sample;
        the first step of a process may not have been reported, so two steps are looked at."""
        earlier, before, first = (self._file.read(step - back) for back in (2, 1, 0))
        if fetches.is_doubted or not (before and first) or first.generation < before.generation:  # an earlier recovery undid that step
            return
        if fetches.newest.fields == first.fetch.fields:
            self._first_loss = step, first.loss
        if fetches.is_verified or (earlier and 0 < earlier.fetch.number < before.fetch.number):
            self._before, self._resumed = before._replace(generation=first.generation), before

    def _compare(self, step: int, before: Entry) -> None:
        first, now = self._file.read(step), fetches.newest
        is_in_epoch = first and first.generation == before.generation and first.fetch.number > before.fetch.number
        self._before = first if is_in_epoch else None
        if not (first and is_in_epoch):
            return
        verdict = compare(first.fetch.fields, now.fields, list(map(ne, before.fetch.fields, first.fetch.fields)))
        if verdict is Verdict.DIFFERENT and (fetches.is_verified or 0 != now.indices == first.fetch.indices != before.fetch.indices):
            verdict = Verdict.AUGMENTED
        resumed = self._resumed
        self._findings.batches(verdict, resumed.step, resumed.fetch.number * resumed.fetch.size * self._world_size, RESTORE)
        if verdict is Verdict.DIFFERENT:
            self._before = None

    def _compare_loss(self, step: int, loss: float) -> None:
        if self._first_loss and self._first_loss[0] == step:
            (_, first), self._first_loss = self._first_loss, None
            if math.isfinite(first) and not math.isclose(loss, first, rel_tol=LOSS_SHARE, abs_tol=LOSS_MIN):
                self._findings.loss(step, first, loss, self.is_exact)

    def close(self) -> None:
        self._file.close()
        fetches.forget()
