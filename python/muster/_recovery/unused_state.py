"""A run's notes about its trainings with snapshots, and the question that a training without snapshots puts to the master."""

from __future__ import annotations

from collections.abc import Collection

from .._snapshots import store
from .._snapshots.choice import Facts, signs
from . import levels, rank
from .run_note import RunNote

# Notes of the run.
SEVERAL = "several-trainings"  # the script has begun more than one training
UNFINISHED = "unfinished-training"  # of the newest training that has begun without a snapshot; empty once that training has ended


def note(name: str) -> RunNote:
    return RunNote(rank.this().run_folder / "restart" / name)


def refuse_if_saved(reason: str | None, found: Collection[str] = ()) -> None:
    """Called by any ranks, when a training without snapshots begins at step 0.

    reason: why the training has no snapshots
    found: further signs for the master"""
    choice = None if rank.this().number else store.unclaimed()
    if choice:
        has_several = any(note(name).read() for name in (SEVERAL, "first-training"))
        misfit = f"the script now runs without Muster's state{f', since {reason}' if reason else ''}"
        choice.obey(choice.ask(Facts(signs=[*found, *signs(has_several=has_several)], misfit=misfit)))


def refuse_in_plain_loop() -> None:
    """Called by rank 0. Nothing is asked in a run that has never had a training with snapshots."""
    unfinished = note(UNFINISHED).read()
    if unfinished is not None:
        refuse_if_saved(levels.PLAIN_LOOP, signs(plain_loop=True, has_ended=not unfinished))
