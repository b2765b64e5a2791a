"""Keeps a training that cannot use Muster's state from beginning at step 0 while that state exists."""

from __future__ import annotations

from .._snapshots import store
from .._snapshots.choice import Facts
from . import levels, rank
from .run_note import RunNote

# Notes of the run.
SEVERAL = "several-trainings"  # the saved state may be that of another training of the script
UNFINISHED = "unfinished-training"  # not empty while a training with snapshots has not ended


def note(name: str) -> RunNote:
    return RunNote(rank.this().run_folder / "restart" / name)


def refuse_if_saved(reason: str | None) -> None:
    """Called by any ranks, when a training without snapshots begins at step 0.

    reason: why it has none"""
    choice = None if rank.this().number else store.unclaimed()
    if choice:
        signs = ["has_several"] if any(note(name).read() for name in (SEVERAL, "first-training")) else []
        misfit = f"the script now runs without Muster's state{f', since {reason}' if reason else ''}"
        choice.obey(choice.ask(Facts(signs=signs, misfit=misfit)))


def refuse_in_plain_loop() -> None:
    """Called by rank 0. After a training that has ended, such a loop may be the script's next one."""
    if note(UNFINISHED).read():
        refuse_if_saved(levels.PLAIN_LOOP)
