"""Keeps a script that is restarted as a whole from refusing the run's own output, while Muster can resume its training.

Any other script would begin again over its checkpoints, so it sees its files as under torchrun.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .._agent import script
from .._before_script.muster_hooks import LAUNCHER
from .._groups.spread import gather
from .._patching import Patches
from .._recovery import rank
from .._recovery.run_note import RunNote
from .._state.notes import Notes
from .folders import Folders
from .footprint import NO_FOOTPRINT, Footprint
from .own_output import OwnOutput

NOTE = "footprint-as-whole"
PURPOSE = "hide the run's own output from the script's checks"

_watch: _Watch | None = None
_noted = _own = NO_FOOTPRINT


class _Watch:
    """Acts from its construction until `end`."""

    def __init__(self, notes: Notes) -> None:
        def say(line: str) -> None:
            if notes.is_news(line):
                rank.say(line)

        self._output, self._folders, self._patches = OwnOutput(notes, (), say), Folders(NO_FOOTPRINT, say), Patches()
        self._patches.wrap(os, "mkdir", self._mkdir)

    def recall(self, former: Footprint) -> None:
        self._output.recall(former.absent)
        self._folders.recall(former)

    def _mkdir(self, plain: Callable[..., None], path: Any, *arguments: Any, **named: Any) -> None:
        whole = os.path.abspath(os.fsdecode(path)) if named.get("dir_fd") is None else ""
        if not (whole and self._folders.follows_former(whole)):
            plain(path, *arguments, **named)
            if whole:
                self._folders.made(whole)

    def end(self) -> Footprint:
        self._patches.close()
        self._output.end()
        return self._folders.footprint()._replace(absent=tuple(self._output.absent))


@rank.tolerated(PURPOSE)
def begin(when_rank: Callable[[Callable[[], object]], object]) -> None:
    """The script has imported a framework that Muster can resume."""
    global _watch
    if _watch is None and not rank.this().has_trained and "MUSTER_SOCKET" in os.environ:
        _watch = _Watch(Notes(Path(os.environ["MUSTER_SOCKET"]).parent))
        rank.this().prelude.callback(_end)
        when_rank(_recall)


@rank.tolerated(PURPOSE)
def _recall() -> None:
    global _noted
    if _watch and (rank.this().restarted or rank.this().is_requeued):
        _noted = Footprint.of(_note().read(fetches=False) or _fetched())
        _watch.recall(_noted)


def _fetched() -> bytes | None:
    """Fetches the note on a host without the run folder. A launcher leaves the one connection of a rank to its child."""
    if LAUNCHER in sys.modules or LAUNCHER in getattr(sys, "orig_argv", ()):
        return None
    script.connected()
    return _note().fetch()


def include(footprint: Footprint) -> None:
    """Adds a footprint to this process's, such as the prelude's footprint so far, if `Effects` has tracked it."""
    global _own
    _own = Footprint.merged([_own, footprint])


def _end() -> None:
    global _watch
    if _watch:
        include(_watch.end())
        _watch = None


def will_resume() -> None:
    """Called by all ranks. A snapshot names its dated folders itself."""
    rank.this().trains()
    _write(Footprint.merged([_noted, *gather(_own)])._replace(dated=()))


def will_not_resume() -> None:
    """Called by any rank. A script may skip a training whose output it finds."""
    _write(NO_FOOTPRINT)


def _write(footprint: Footprint) -> None:
    global _noted
    if footprint != _noted and rank.this().first_of_node:
        _note().write(footprint.dumps(), stores=rank.this().number == 0)
    _noted = footprint


def _note() -> RunNote:
    return RunNote(rank.this().run_folder / "restart" / NOTE)
