"""What the first prelude of a run has found and made in the file system."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from .._recovery.run_note import RunNote

HOOKS_VARIABLE = "MUSTER_FALLBACK_HOOKS"  # what MUSTER_HOOKS would be
NOTE = "restart/footprint"


class Footprint(NamedTuple):
    """It is stored as a list, so fields are only added.

    absent: the checks that have found nothing, as `OwnOutput` names them
    made: folders
    dated: the folders that are named after the time, by what their names have in common in all processes
    native: the fields of each `NativeFile`
    """

    absent: tuple[str, ...] = ()
    made: tuple[str, ...] = ()
    dated: tuple[tuple[str, str], ...] = ()
    native: tuple[tuple[str, str, int], ...] = ()

    @staticmethod
    def merged(parts: Iterable[Footprint]) -> Footprint:
        """Where ranks have read the clock in different seconds, the first rank's folder counts."""
        absent, made, dated, native = ([entry for each in field for entry in each] for field in zip(*parts))
        first_dated = tuple(sorted(dict(reversed(dated)).items()))
        files = {file[0]: file for file in native}  # the newest description of each file
        return Footprint(tuple(sorted(set(absent))), tuple(sorted(set(made))), first_dated, tuple(sorted(files.values())))

    @staticmethod
    def noted() -> Footprint:
        """Returns the footprint that an earlier start of this run has noted."""
        return Footprint.of(run_note(NOTE).read())

    @staticmethod
    def of(note: bytes | None) -> Footprint:
        """The inverse of `dumps`."""
        parts: Any = [*json.loads(note), ()][:4] if note else NO_FOOTPRINT
        absent, made, dated, native = parts
        return Footprint(tuple(absent), tuple(made), tuple(map(tuple, dated)), tuple(map(tuple, native)))

    def dumps(self) -> bytes:
        return json.dumps(self).encode()

    def note(self, stores: bool) -> None:
        run_note(NOTE).write(self.dumps(), stores)


NO_FOOTPRINT = Footprint()


def run_note(name: str) -> RunNote:
    """name: a path in the run folder"""
    return RunNote(Path(os.environ.get(HOOKS_VARIABLE, "").partition(":")[2] or os.devnull, name))
