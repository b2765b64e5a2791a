"""Whether the ranks of a run see the same checkpoint storage."""

from __future__ import annotations

import contextlib
import os
import secrets
from pathlib import Path

from .._groups.spread import gather


def all_see(storage: str, rank: int) -> bool:
    """Whether all ranks find a file that rank 0 writes to this folder. A URI means the same to all. Every rank must call it."""
    if "://" in storage:
        return True
    folder = Path(storage)
    name = f".shared-{secrets.token_hex(8)}" if rank == 0 else None
    if name:
        with contextlib.suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            (folder / name).touch()
    mark = folder / next(filter(None, gather(name)))
    is_seen = all(gather(os.path.exists(mark)))
    if name:
        with contextlib.suppress(OSError):
            mark.unlink()
    return is_seen
