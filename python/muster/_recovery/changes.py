"""Reads the user's choices for this start, and adds changes to the run's history."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from .._before_script import muster_reads
from . import run_note
from .run_note import RunNote

ACCEPTS = "restart/accept-changes"  # as in the Java class JobInputs
BRANCHED = "restart/job-branched"  # as in the Java class Branch
CHANGED = "changed"  # as in the Java class Anomaly


def tell(text: str, step: int) -> None:
    """Called by one rank. Shows and records a change that applies from this step on."""
    run_note.tell("anomaly", kind=CHANGED, text=text, step=step, soundStep=step, ranks=[], evidence={})


def _file(name: str) -> Path:
    reads = muster_reads.current()
    return Path(reads.run_folder if reads else os.devnull, name)


def are_accepted() -> bool:
    return _file(ACCEPTS).exists()


def is_of_another_run(step: int) -> bool:
    """Returns whether the state of this step is the copy with which `--from` has begun the run."""
    with contextlib.suppress(OSError, ValueError):
        return int(_file(BRANCHED).read_text()) == step
    return False


def branch_has_trained() -> RunNote:
    """Returns the note that exists once the run has loaded that copy."""
    return RunNote(_file(f"{BRANCHED}-and-trained"))
