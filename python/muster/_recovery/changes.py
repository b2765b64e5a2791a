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
REWOUND = "restart/rewound"  # as in the Java class FolderRewind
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
    return names_step(BRANCHED, step)


def names_step(choice: str, step: int) -> bool:
    """Returns whether the user has chosen this step to continue from. The choice is BRANCHED or REWOUND."""
    with contextlib.suppress(OSError, ValueError):
        return int(_file(choice).read_text()) == step
    return False


def has_trained_since(choice: str) -> RunNote:
    """Returns the note that exists once the run has loaded the state that the user has chosen."""
    return RunNote(_file(f"{choice}-and-trained"))
