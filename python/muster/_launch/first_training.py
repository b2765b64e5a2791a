"""What a run notes about the training that recovers in place. A script with several trainings may skip the finished ones, so the
master compares the next training with the note."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from typing import NamedTuple

from .._recovery.output_folder import OutputFolder
from .._snapshots.choice import Facts, signs
from .._state import edition
from .._state.digest import DIGEST_BYTES, LIBRARIES, digest
from .footprint import run_note
from .record import Record

FOLDER, BEFORE_SECOND = "restart/first-folder", "first-training"  # the names of notes
SKIPS_FIRST = "it now skips its first training, and the saved state is that training's"  # a reason not to recover in place
MAY_BE_NEXT = (
    "the restored state may belong to an earlier training: that training had ended, and the script has begun one with other arguments,"
    " data or seed. If the script skips finished trainings, start a new run for the remaining ones. If it splits its data anew in each"
    " start, it may have evaluated on samples that it has trained on; give the split a fixed seed"
)


class Noted(NamedTuple):
    """The note FOLDER. It is stored as a list, and fields are only added.

    inputs, first_inputs: digests of the inputs of all ranks, and of rank 0
    turn: digest of the variables of the loops around the training's call; empty without such a loop
    job: the revision and the edition of the job"""

    folder: Sequence[str]
    inputs: str
    has_ended: bool
    first_inputs: str = ""
    turn: str = ""
    job: Sequence[int] = ()

    @staticmethod
    def read() -> Noted | None:
        text = run_note(FOLDER).read()
        return Noted(*json.loads(text)[: len(Noted._fields)]) if text else None

    @staticmethod
    def of(record: Record, folder: OutputFolder, turn: str, has_ended: bool) -> Noted:
        job = edition.revision(), edition.number
        return Noted(folder, digest(record.inputs).hex(), has_ended, digest(record.inputs[0]).hex(), turn, job)


def note(record: Record, stores: bool = True) -> None:
    """The script begins a second training."""
    run_note(BEFORE_SECOND).write(digest(record.inputs) + _versions(), stores)


def note_folder(record: Record, folder: OutputFolder, has_ended: bool, stores: bool = True, turn: str = "") -> None:
    """The first training begins or continues, or has ended."""
    run_note(FOLDER).write(json.dumps(Noted.of(record, folder, turn, has_ended)).encode(), stores)


def compared(record: Record, folder: OutputFolder, step: int, turn: str = "") -> Facts:
    """Returns how the training that is about to get the saved state of this step differs from the noted one."""
    now, before_second = Noted.of(record, folder, turn, False), run_note(BEFORE_SECOND).read()
    noted = Noted.read() or now
    first = OutputFolder(*noted.folder)
    other_inputs = not (before_second or bytes.fromhex(noted.inputs)).startswith(bytes.fromhex(now.inputs))
    other_inputs &= noted is now or noted.first_inputs != now.first_inputs  # the number of ranks may have changed
    other_turn = turn and noted.turn and turn != noted.turn  # an edit may have added or removed the loop
    other_libraries = before_second and not _are_loaded(before_second[DIGEST_BYTES:])
    changes = {
        "the training's arguments or data have changed": other_inputs,
        "the libraries may have been upgraded": other_libraries,
        f"the training's folder is now {folder.path} instead of {first.path}": not first.is_same(folder),
    }
    differences = signs(other_inputs=other_inputs, other_libraries=other_libraries, other_folder=not first.is_same(folder))
    found = signs(in_place=True, has_ended=noted.has_ended, has_several=before_second, other_turn=other_turn) + differences
    return Facts(step, signs=found, change=", and ".join(text for text, is_so in changes.items() if is_so))


def may_be_next(facts: Facts) -> bool:
    """Whether the noted training has ended, and no upgrade explains that this one has other inputs."""
    return "has_ended" in facts.signs and "other_inputs" in facts.signs and "other_libraries" not in facts.signs


def is_edited(since_state: bool) -> bool:
    """Whether the user has edited the job since the note. Called after the job was compared with the run's record.

    since_state: whether the user has done so since the restored state, which stands in if an earlier release has written the note"""
    noted = Noted.read()
    return edition.is_edited(*noted.job) if noted and noted.job else since_state


def _are_loaded(versions: bytes) -> bool:
    """Whether these are the releases of the libraries in this process. An earlier release of Muster has noted none."""
    noted, now = (dict(each.split(b"=", 1) for each in words.split()) for words in (versions, _versions()))
    return bool(noted) and all(now[name] == noted[name] for name in now.keys() & noted.keys())


def _versions() -> bytes:
    return " ".join(f"{name}={getattr(sys.modules[name], '__version__', '')}" for name in LIBRARIES if name in sys.modules).encode()
