"""Which training of a script the saved state belongs to. A script with several may skip those that it has finished, and the
state of its first one would then be restored into a later one."""

from __future__ import annotations

import json
import sys
from typing import NamedTuple

from .._recovery.output_folder import OutputFolder
from .._state.digest import DIGEST_BYTES, LIBRARIES, digest
from .footprint import run_note
from .record import Record

FOLDER = "restart/first-folder"  # a note
SKIPS_FIRST = "it now skips its first training, and the saved state is that training's"  # a reason not to recover in place
ADVICE = "if the script now skips its first training, stop it and start a new run"


class Verdict(NamedTuple):
    """is_another: the state is not this training's
    doubt: a line for the user"""

    is_another: bool = False
    doubt: str = ""


def note(record: Record, stores: bool = True) -> None:
    """The script begins a second training."""
    run_note("first-training").write(digest(record.inputs) + _versions(), stores)


def note_folder(record: Record, folder: OutputFolder, has_ended: bool, stores: bool = True) -> None:
    """The first training begins, or has ended."""
    run_note(FOLDER).write(json.dumps([folder, digest(record.inputs).hex(), has_ended]).encode(), stores)


def judge(record: Record, folder: OutputFolder) -> Verdict:
    """A training is about to get the saved state. Another folder alone proves nothing: the user may have chosen it, or chance."""
    if differs(record):
        changed = "the saved state is restored into a training whose arguments or data have changed"
        return Verdict(True) if is_comparable() else Verdict(doubt=f"{changed}, as an upgrade of the libraries can cause; {ADVICE}")
    noted = run_note(FOLDER).read()
    if not noted:
        return Verdict()
    first, inputs, has_ended = json.loads(noted)[:3]
    first, has_other_inputs = OutputFolder(*first), inputs != digest(record.inputs).hex()
    if first.is_same(folder):
        changed = "the saved state of a training that has ended is restored into one with other arguments or data"
        return Verdict(doubt=f"{changed}; {ADVICE}" if has_ended and has_other_inputs else "")
    if (has_ended and has_other_inputs) or _noted():
        return Verdict(True)
    return Verdict(doubt=f"the saved state of the training in {first.path} is restored into one in {folder.path}; {ADVICE}")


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
    return run_note("first-training").read() or b""
