"""What a run notes about the training that recovers in place. A script with several trainings may skip the finished ones, so the
master compares the next training with the note."""

from __future__ import annotations

import json
import sys

from .._recovery.output_folder import OutputFolder
from .._snapshots.choice import Facts, signs
from .._state.digest import DIGEST_BYTES, LIBRARIES, digest
from .footprint import run_note
from .record import Record

FOLDER, BEFORE_SECOND = "restart/first-folder", "first-training"  # the names of notes
SKIPS_FIRST = "it now skips its first training, and the saved state is that training's"  # a reason not to recover in place
MAY_BE_NEXT = (
    "the restored state may belong to an earlier training: that training had ended, and the script has begun one with other arguments"
    " or data. If the script skips finished trainings, start a new run for the remaining ones"
)


def note(record: Record, stores: bool = True) -> None:
    """The script begins a second training."""
    run_note(BEFORE_SECOND).write(digest(record.inputs) + _versions(), stores)


def note_folder(record: Record, folder: OutputFolder, has_ended: bool, stores: bool = True) -> None:
    """The first training begins, or has ended."""
    run_note(FOLDER).write(json.dumps([folder, digest(record.inputs).hex(), has_ended]).encode(), stores)


def compared(record: Record, folder: OutputFolder, step: int) -> Facts:
    """Returns how the training that is about to get the saved state of this step differs from the noted one."""
    inputs, before_second, noted = digest(record.inputs), run_note(BEFORE_SECOND).read(), run_note(FOLDER).read()
    former, former_inputs, has_ended = json.loads(noted)[:3] if noted else (folder, inputs.hex(), False)
    first = OutputFolder(*former)
    other_inputs = not (before_second or bytes.fromhex(former_inputs)).startswith(inputs)
    other_libraries = before_second and not _are_loaded(before_second[DIGEST_BYTES:])
    changes = {
        "the training's arguments or data have changed": other_inputs,
        "the libraries may have been upgraded": other_libraries,
        f"the training's folder is now {folder.path} instead of {first.path}": not first.is_same(folder),
    }
    differences = signs(other_inputs=other_inputs, other_libraries=other_libraries, other_folder=not first.is_same(folder))
    found = signs(in_place=True, has_ended=has_ended, has_several=before_second) + differences
    return Facts(step, signs=found, change=", and ".join(text for text, is_so in changes.items() if is_so))


def may_be_next(facts: Facts) -> bool:
    """Whether the noted training has ended, and no upgrade explains that this one has other inputs."""
    return "has_ended" in facts.signs and "other_inputs" in facts.signs and "other_libraries" not in facts.signs


def _are_loaded(versions: bytes) -> bool:
    """Whether these are the releases of the libraries in this process. An earlier release of Muster has noted none."""
    noted, now = (dict(each.split(b"=", 1) for each in words.split()) for words in (versions, _versions()))
    return bool(noted) and all(now[name] == noted[name] for name in now.keys() & noted.keys())


def _versions() -> bytes:
    return " ".join(f"{name}={getattr(sys.modules[name], '__version__', '')}" for name in LIBRARIES if name in sys.modules).encode()
