"""What was delivered and what was committed, for the agent to count; see docs/internals/worker-protocol.md."""

from __future__ import annotations

import os
import sys
from typing import Any

from .dataset import Samples

LINE_BYTES = 96  # room for the largest numbers, so that a line can be written anew
UNWRITTEN_MAX = 100_000


class SampleLog:
    """Each line is one write: a kill loses none. No file without a line. The steps in which this rank
    used its share are one line, written anew for each; so is the newest commit, but for one rank of a
    host, which keeps all losses."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._file: int | None = None
        self._end = 0
        self._group: tuple[int, int, int] = (0, 0, 0)
        self._steps = (0, 0)
        self._followed_at = 0
        self._committed_at: int | None = None
        self._losses = True
        self._newest_at: int | None = None  # the line of the newest commit, if it has room for any loss
        self._unwritten: dict[int, bytes] = {}  # by place in the file
        self._told = False  # that there is no room
        self._skips: int | None = None  # generation that has told them

    def delivered(self, form: dict[str, Any], step: int, samples: Samples) -> None:
        """form: of the group
        step: 0-based, as `run.steps` has it"""
        if self._file is None:
            self._file = os.open(self._path, os.O_CREAT | os.O_WRONLY, 0o600)
            self._end = os.lseek(self._file, 0, os.SEEK_END)
            self._append(f"H {samples.count} {samples.batch}\n")
        self._losses = form["localRank"] == 0
        generation, number = form["generation"], step + 1
        if samples.skipped and self._skips != generation:
            self._skips = generation
            self._append(" ".join(map(str, ["S", generation, *samples.skipped])) + "\n")
        if not _is_own(samples.indices, Samples.indices):  # an order that only this script knows
            indices = _text(samples.share(step))
            self._append(f"D {generation} {number} {samples.epoch(step)} {indices}\n")
            return
        if not _is_own(samples.share, Samples.share):
            expected, actual = Samples.share(samples, step), samples.share(step)
            if expected != actual:
                self._append(f"X {generation} {number} {_text(expected)} {_text(actual)}\n")
        own, size, _ = samples.part
        self._follow((generation, own, size), number)

    def _follow(self, group: tuple[int, int, int], number: int) -> None:
        if (group, number) == (self._group, self._steps[1] + 1):
            self._steps = self._steps[0], number
            self._write(self._followed_at, self._followed())
        else:
            self._group, self._steps = group, (number, number)
            self._followed_at, self._committed_at = self._end, None
            self._append(self._followed())

    def _followed(self) -> str:
        generation, rank, size = self._group
        first, last = self._steps
        return _padded(f"F {generation} {first} {last} {rank} {size}")

    def committed(self, generation: int, step: int, loss: float | None, is_late: bool = False) -> None:
        """is_late: `amend` brings the loss"""
        line = f"C {generation} {step} {'NaN' if loss is None or is_late else loss}"
        if self._losses or (generation, step) != (self._group[0], self._steps[1]):
            self._newest_at = self._end if is_late else None
            self._append(_padded(line) if is_late else f"{line}\n")
        elif self._committed_at is None:
            self._newest_at = self._committed_at = self._end
            self._append(_padded(line))
        else:
            self._newest_at = self._committed_at
            self._write(self._committed_at, _padded(line))

    def amend(self, generation: int, step: int, loss: float) -> None:
        """The loss of the newest commit."""
        if self._newest_at is not None:
            self._write(self._newest_at, _padded(f"C {generation} {step} {loss}"))

    def _append(self, line: str) -> None:
        if len(self._unwritten) < UNWRITTEN_MAX or len(line) == LINE_BYTES:
            at, self._end = self._end, self._end + len(line)
            self._write(at, line)

    def _write(self, at: int, line: str) -> None:
        """A full disk ends no training: what finds no room waits for the next lines."""
        assert self._file is not None
        self._unwritten[at] = line.encode()
        try:
            for place, text in list(self._unwritten.items()):
                written = 0
                while written < len(text):
                    written += os.pwrite(self._file, text[written:], place + written)
                del self._unwritten[place]
            self._told = False
        except OSError as full:
            if not self._told:
                print(f"cannot write the sample log; training continues and the write is retried: {full}", file=sys.stderr, flush=True)
            self._told = True


def _is_own(method: Any, of: Any) -> bool:
    """Whether it is the one of the class `Samples`, not of a script's."""
    return getattr(method, "__func__", None) is of


def _padded(line: str) -> str:
    return f"{line:<{LINE_BYTES - 1}}\n"


def _text(indices: list[int]) -> str:
    return ",".join(map(str, indices))
