"""The attempt, the step and the files of the process that logs."""

from __future__ import annotations

import functools
import hashlib
import os
import sys
from pathlib import Path

from .._agent import script
from .._recovery import progress
from .._recovery.fallback import FALLBACK

STORAGE_VARIABLE = "MUSTER_LOGGERS"  # the checkpoint location, as in the Java class WorkerEnvironment

_pid = 0
_run_folder = _storage = _token = _program = ""


def adopt(run_folder: str) -> None:
    global _pid, _run_folder, _storage, _token, _program
    if not _pid:
        _pid, _run_folder, _program = os.getpid(), run_folder, os.path.basename(sys.argv[0])
        _storage, _token = os.environ.get(STORAGE_VARIABLE, ""), os.environ.get("MUSTER_TOKEN", "")


def attempt() -> str | None:
    """Names this worker in this generation. None in a process without a rank, such as a spare or a data loader worker."""
    if os.getpid() != _pid or not generation() or "RANK" not in os.environ or (script.session and script.session.is_ahead()):
        return None
    return digest(_token, generation())[:8]


def generation() -> int:
    return int(FALLBACK.page.generation() if FALLBACK.page else os.environ.get("MUSTER_GENERATION", "0"))


def step() -> int:
    """The newest step that Muster has counted. It is 0 until the first update of a restarted process."""
    return int(FALLBACK.page.step()) if FALLBACK.page else progress.newest_step()


def may_lack_files() -> bool:
    """Whether an earlier process of this rank may have kept its files where this process cannot read them."""
    return generation() > 1 and ("://" in _storage or os.environ.get("WORLD_SIZE") != os.environ.get("LOCAL_WORLD_SIZE"))


def file(*subject: str) -> Path:
    """Returns the path of this rank's file for the subject. It is beside the checkpoints, so that it outlives the host."""
    name, rank = digest(_program, *subject)[:16], int(os.environ["RANK"])
    if rank + 1 == int(os.environ.get("WORLD_SIZE", "0")):
        _follow_last_rank(_folder(), name, rank, generation())
    return _folder() / f"{rank}-{name}"


@functools.lru_cache(maxsize=None)
def _follow_last_rank(folder: Path, name: str, rank: int, _generation: int) -> None:
    """Megatron and other pipelines log on the last rank alone, whose number a resize changes. Its files move with that role."""
    note = folder / f"last-{name}"
    former = note.read_text() if note.exists() else "0"
    if former != str(rank):
        files = list(folder.glob(f"[0-9]*-{name}*")) if former != "0" else []
        if all(each.name.startswith(f"{former}-") for each in files):
            for each in files:
                each.replace(folder / f"{rank}-{name}{each.suffix}")
        make_folder(folder)
        note.write_text(str(rank))


def make_folder(folder: Path) -> None:
    """Makes the folder of a `file`. The checkpoint location may be in the user's repository."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not (folder / ".gitignore").exists():
        (folder / ".gitignore").write_text("*\n")


@functools.lru_cache(maxsize=None)
def _folder() -> Path:
    identity = Path(_run_folder, "run-id")  # tells a named run from an earlier one of its name
    name = digest(os.environ.get("MUSTER_RUN_ID"), identity.read_bytes() if identity.exists() else b"")[:16]
    return Path(_run_folder if "://" in _storage or not _storage else _storage, ".muster-loggers", name)


@functools.lru_cache(maxsize=256)
def digest(*parts: object) -> str:
    return hashlib.sha256(ascii(parts).encode()).hexdigest()
