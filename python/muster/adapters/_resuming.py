"""What every recovery level does with the script's own checkpoint when it decides where training continues."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

from .._groups.spread import gather
from .._launch.footprint import HOOKS_VARIABLE
from .._recovery import own_saves, rank
from .._recovery.fallback import retire
from .._recovery.own_saves import OwnSaves
from .._snapshots.choice import OWN, SUPERSEDED, Choice, Facts
from .._snapshots.client import STORAGE, Point
from .._state.notes import Notes
from ..run import Run

ACCEPTS = "restart/accept-changes"  # as in the Java class JobInputs
HAS_TRAINED = "has trained"  # the subject of a note that ends with the `muster run` of this host


def host_notes() -> Notes:
    folder = os.path.dirname(os.environ.get("MUSTER_SOCKET", ""))
    return Notes(Path(folder) if folder else rank.this().run_folder)


def follow_own_saves() -> OwnSaves:
    """For the training that has Muster's state."""
    own_saves.current = OwnSaves(_run_folder())
    return own_saves.current


def _run_folder() -> Path:
    return rank.this().run_folder if rank.hooked() else Path(os.environ.get(HOOKS_VARIABLE, "").partition(":")[2] or os.devnull)


def former_own_step(saves: OwnSaves, own_step: float, is_first_rank: bool) -> int:
    """Called by all ranks. Returns 0 within a run, where only a lost disk and no user can have set the checkpoints back."""
    if is_first_rank and (_run_folder() / ACCEPTS).exists():
        saves.accept()
    told = gather((saves.former_step(own_step) if is_first_rank else 0, host_notes().has(HAS_TRAINED)))
    return 0 if any(has_trained for _, has_trained in told) else int(told[0][0])


def prefer_newer_in_place(run: Run, find_own_step: Callable[[], int], counts_from_own: bool = False) -> None:
    """Called by all ranks before `run.restore`. If the script's checkpoint is newer than the saved state, new processes load it.

    counts_from_own: the run counts its steps from the checkpoint with which it began, and not from the training's first step"""
    saves, point, notes = follow_own_saves(), Point.of(run.form), host_notes()
    if not run.step and run.rank == 0:
        saves.begins(find_own_step())
    # Within a run a snapshot is at most one step behind, and has more of the state than the script's checkpoint.
    if point and not any(gather(run._former is not None or (point.place != STORAGE and notes.has(HAS_TRAINED)))):
        own_step, first_step = gather((find_own_step(), saves.first_step) if run.rank == 0 else None)[0]
        if not counts_from_own or first_step is not None:
            step = point.number + (first_step if counts_from_own else 0)
            _decide(run, Facts(step, own_step, former_own_step(saves, own_step, run.rank == 0)))
    notes.note(HAS_TRAINED)


def _decide(run: Run, facts: Facts) -> None:
    choice = Choice(run._agent, run.generation or 0, retire)
    if choice.decide(facts, run.rank).kind == OWN:
        newer = f"the script's own checkpoint of step {facts.own_step} is newer than step {facts.step}"
        choice.leave(f"{SUPERSEDED} {newer}; it resumes from that")
