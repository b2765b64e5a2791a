"""Which training of a script the saved state belongs to. A script with several may skip those that it has finished, and the
state of its first one would then be restored into a later one."""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path

from .as_whole import HOOKS_VARIABLE
from .digest import DIGEST_BYTES, digest
from .record import Record

# An upgrade of one of these may change the digests of the same script's arguments and data.
LIBRARIES = ("accelerate", "datasets", "lightning", "numpy", "pandas", "pytorch_lightning", "torch", "transformers", "trl")


def note(record: Record) -> None:
    """The script begins a second training. The note is in the run folder, where `--resume` finds it too."""
    with contextlib.suppress(OSError, KeyError):
        draft = _path().with_name(f"first-training.{os.getpid()}")
        draft.write_bytes(digest(record.inputs) + _versions())
        draft.replace(_path())


def differs(record: Record) -> bool:
    """Whether an earlier start has noted a first training with other inputs."""
    noted = _noted()
    return bool(noted) and not noted.startswith(digest(record.inputs))


def is_comparable() -> bool:
    """Whether the note was taken with the releases of the libraries that are loaded now."""
    noted = dict(each.split(b"=", 1) for each in _noted()[DIGEST_BYTES:].split())
    now = dict(each.split(b"=", 1) for each in _versions().split())
    return bool(noted) and all(now[name] == noted[name] for name in now.keys() & noted.keys())


def _versions() -> bytes:
    return " ".join(f"{name}={getattr(sys.modules[name], '__version__', '')}" for name in LIBRARIES if name in sys.modules).encode()


def _noted() -> bytes:
    try:
        return _path().read_bytes()
    except (OSError, KeyError):
        return b""


def _path() -> Path:
    return Path(os.environ[HOOKS_VARIABLE].partition(":")[2], "first-training")
