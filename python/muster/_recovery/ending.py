"""The ends of a run that only its ranks can recognize. An exit code cannot signal them, since the script may use any code."""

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
    """Called by all ranks. Ends the run with exit code 2 and the text of rank 0, and keeps the run's state. No more code of the script
    runs, since the script might save a model that it has not trained."""
    _tell(REFUSED, text, step)
    with contextlib.suppress(RuntimeError):  # the master may have ended other ranks already
        gather(None)
    with contextlib.suppress(OSError, ValueError):
        sys.stdout.flush()
    os._exit(NEVER_RESTART)  # this code ends the run if the message is lost


def plan_exit(text: str, step: int) -> None:
    """Called by all ranks. If the script now exits with 0, the run is stopped rather than finished, and the same command resumes it.

    Only Megatron's early exits count, since Megatron expects another start. Lightning's `max_time` is a budget for the whole training,
    and Trainer's `should_training_stop` cannot be told from early stopping.
    """
    _tell(PLANNED_EXIT, text, step)


def _tell(kind: str, text: str, step: int) -> None:
    if not dist.is_initialized() or dist.get_rank() == 0:
        run_note.tell("anomaly", kind=kind, text=text, step=step, soundStep=step, ranks=[], evidence={})
