"""Which training of a script the saved state belongs to. A script with several may skip those that it has finished, and the
state of its first one would then be restored into a later one."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from .as_whole import HOOKS_VARIABLE
from .digest import digest
from .record import Record


def note(record: Record) -> None:
    """The script begins a second training. The note is in the run folder, where `--resume` finds it too."""
    with contextlib.suppress(OSError, KeyError):
        draft = _path().with_name(f"first-training.{os.getpid()}")
        draft.write_bytes(digest(record.inputs))
        draft.replace(_path())


def differs(record: Record) -> bool:
    """Whether an earlier start has noted a first training with other inputs."""
    try:
        return _path().read_bytes() != digest(record.inputs)
    except (OSError, KeyError):
        return False


def _path() -> Path:
    return Path(os.environ[HOOKS_VARIABLE].partition(":")[2], "first-training")
