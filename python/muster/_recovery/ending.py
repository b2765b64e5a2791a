"""The ends of a run that only its ranks can recognize. An exit code cannot tell them, since the script may use any."""

from __future__ import annotations

import contextlib
import os
import sys
from typing import NoReturn

import torch.distributed as dist

from .._groups.spread import gather
from .._state.validation import NEVER_RESTART
from . import run_note

REFUSED, PLANNED_EXIT = "refused", "planned-exit"  # as in the Java class Anomaly


def refuse(text: str, step: int) -> NoReturn:
    """All ranks. Ends the run with exit code 2 and the text of rank 0, and keeps its state. No code of the script runs any more,
    since it might save a model that it has not trained."""
    _tell(REFUSED, text, step)
    with contextlib.suppress(RuntimeError):  # the master may have ended other ranks already
        gather(None)
    with contextlib.suppress(OSError, ValueError):
        sys.stdout.flush()
    os._exit(NEVER_RESTART)  # which ends the run if the message is lost


def plan_exit(text: str, step: int) -> None:
    """All ranks. If the script now exits with 0, the run is stopped rather than finished, and the same line continues it."""
    _tell(PLANNED_EXIT, text, step)


def _tell(kind: str, text: str, step: int) -> None:
    if not dist.is_initialized() or dist.get_rank() == 0:
        run_note.tell("anomaly", kind=kind, text=text, step=step, soundStep=step, ranks=[], evidence={})
