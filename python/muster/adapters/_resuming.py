"""What every recovery level does with the script's own checkpoint when it decides where training continues."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

from .._groups.spread import gather
from .._launch.footprint import HOOKS_VARIABLE
from .._recovery import changes, ending, own_saves, rank
from .._recovery.fallback import retire
from .._recovery.own_saves import OwnSaves
from .._snapshots.choice import OWN, SUPERSEDED, Choice, Decision, Facts, signs
from .._snapshots.client import STORAGE, Point
from .._state.notes import Notes
from ..run import Run

HAS_TRAINED = "has trained"  # the subject of a note that ends with the `muster run` of this host
_REFUSALS = {
    changes.BRANCHED: (
        "the run is to begin after step {step}, but the script has found a later checkpoint of its own, which may be that of"
        " the run in --from. Nothing was changed; give the script another output folder, and repeat the command"
    ),
    changes.REWOUND: (
        "the run was rewound to step {step}, but the script has found a later checkpoint of its own. Nothing was changed;"
        " move the script's checkpoints after that step away, and repeat the command"
    ),
}


def host_notes() -> Notes:
    folder = os.path.dirname(os.environ.get("MUSTER_SOCKET", ""))
    return Notes(Path(folder) if folder else rank.this().run_folder)


def follow_own_saves() -> OwnSaves:
    """Begins to track the script's own saves, for the training that has Muster's state."""
    own_saves.current = OwnSaves(_run_folder())
    return own_saves.current


def _run_folder() -> Path:
    return rank.this().run_folder if rank.hooked() else Path(os.environ.get(HOOKS_VARIABLE, "").partition(":")[2] or os.devnull)


def decide(choice: Choice, saves: OwnSaves, facts: Facts, number: int) -> Decision:
    """Called by all ranks. Asks the master, with what the run has noted about the script's checkpoints. A refusal ends the run."""
    accepts = False
    if facts.step or choice.newest_step:
        has_trained = any(gather(host_notes().has(HAS_TRAINED)))
        if number == 0:
            accepts = changes.are_accepted()
            noted = [*facts.signs, *signs(has_trained=has_trained, accepts_changes=accepts)]
            facts = facts._replace(first_own_step=saves.first_step or 0, saved_own_steps=saves.newest_steps, signs=noted)
    if facts.step:
        _require_chosen_step(facts, number)
    decision = choice.decide(facts, number)
    if accepts:
        saves.accept()
    return decision


def _require_chosen_step(facts: Facts, number: int) -> None:
    """A later checkpoint of the script would undo `--from` or a rewind. After `--from`, the script would also overwrite that file."""
    for choice, refusal in _REFUSALS.items():
        is_chosen, note = number == 0 and changes.names_step(choice, facts.step), changes.has_trained_since(choice)
        if gather(is_chosen and facts.own_step > facts.step and not note.read())[0]:
            ending.refuse(refusal.format(step=facts.step), facts.step)
        if is_chosen:
            note.write(b"noted")


def prefer_newer_in_place(run: Run, find_own_step: Callable[[], int], counts_from_own: bool = False, origin: str | None = None) -> None:
    """Called by all ranks before `run.restore`. If the script's checkpoint is newer than the saved state, new processes load it.

    counts_from_own: the run counts its steps from the checkpoint with which it began, and not from the training's first step
    origin: the name under which `OwnSaves.step_of` finds that beginning"""
    saves, point = follow_own_saves(), Point.of(run.form)
    if not run.step and run.rank == 0:
        saves.begins(find_own_step(), origin)
    if point and not any(gather(run._former is not None)):  # a survivor has trained since the master last compared the two states
        own_step, first_step = gather((find_own_step(), saves.first_step) if run.rank == 0 else None)[0]
        if not counts_from_own or first_step is not None:
            step = point.number + (first_step if counts_from_own else 0)
            facts = Facts(step, own_step, signs=signs(in_place=True, in_memory=point.place != STORAGE))
            choice = Choice(run._agent, run.generation or 0, retire)
            if decide(choice, saves, facts, run.rank).kind == OWN:
                choice.leave(f"{SUPERSEDED} the script's own checkpoint of step {own_step} is newer than step {step}; it resumes from that")
    host_notes().note(HAS_TRAINED)
