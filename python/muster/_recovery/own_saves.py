"""Notes the checkpoints that a script saves itself, so that the master can tell at a later start when the user has rolled them back."""

from __future__ import annotations

import hashlib
import json
import os
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch

from .._patching import Patches
from .rank import tolerated
from .run_note import RunNote

STORE_SECONDS = 10.0  # between two copies of the note on the storage; a stale note only hides the user's rollback
SERIES_MAX = 64

current: OwnSaves | None = None  # of the training that has Muster's state


class OwnSaves:
    """The newest step of each series of files, such as `last.pt` or `checkpoint-N`. Only rank 0 writes the note."""

    def __init__(self, run_folder: Path) -> None:
        self._note = RunNote(run_folder / "restart" / "own-saves")
        self._stored_at = -STORE_SECONDS
        self._content: dict[str, Any] | None = None

    @property
    def _noted(self) -> dict[str, Any]:
        if self._content is None:
            self._content = json.loads(self._note.read() or '{"first": null, "series": {}}')
        return self._content

    @property
    def first_step(self) -> int | None:
        """The step of the script's checkpoint when Muster's state began."""
        first = self._noted["first"]
        return None if first is None else int(first[0])

    def begins(self, step: int, path: Any = None) -> None:
        """Training begins without a state of Muster, after this step."""
        self._content = {"first": [step, _digest(path)], "series": {}}
        self._write(stores=True)

    @tolerated("note a checkpoint of the script")
    def saved(self, path: Any, step: int, may_wait: bool = False, content: str | None = None) -> None:
        """Called after the save is complete.

        may_wait: the script may save small files in every step, so the note reaches the storage only now and then
        content: replaces the path in `step_of`, for a checkpoint that is recognized after the script has loaded it"""
        series, name, entry = self._noted["series"], _digest(re.sub(r"\d+", "", str(path))), [step, _digest(content or path)]
        if series.get(name) != entry:
            series.pop(name, None)
            self._noted["series"] = dict([*series.items(), (name, entry)][-SERIES_MAX:])
            self._write(stores=not may_wait or time.monotonic() - self._stored_at >= STORE_SECONDS)

    def accept(self) -> None:
        """The user keeps Muster's state, although the script's checkpoints were rolled back."""
        self._noted["series"] = {}
        self._write(stores=True)

    def flush(self) -> None:
        if self._content is not None:
            self._write(stores=True)

    def _write(self, stores: bool) -> None:
        self._note.write(json.dumps(self._content).encode(), stores)
        self._stored_at = time.monotonic() if stores else self._stored_at

    def step_of(self, path: Any) -> int | None:
        """Returns the step of a checkpoint that this run began with or has saved."""
        saves = [*self._noted["series"].values(), *filter(None, [self._noted["first"]])]
        return next((int(step) for step, digest in saves if digest == _digest(path)), None)

    @property
    def newest_steps(self) -> list[int]:
        return [int(step) for step, _ in self._noted["series"].values()]


def saved(path: Any, step: int, may_wait: bool = False, content: str | None = None) -> None:
    """Called by all ranks, or only by the ranks that save."""
    if current and os.environ.get("RANK") == "0":
        current.saved(path, step, may_wait, content)


def watch_torch_save(patches: Patches, step: Callable[[], int | None], content: Callable[[], str | None] = lambda: None) -> None:
    """Notes each `torch.save`, for a loop without a framework's checkpoints.

    step: returns the count that the script would restore from a checkpoint of this moment; None for a save of Muster's own
    content: as for `OwnSaves.saved`"""

    def save(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        result = plain(*arguments, **named)
        target = arguments[1] if len(arguments) > 1 else named.get("f")
        path = target if isinstance(target, (str, os.PathLike)) else getattr(target, "name", None)
        count = step() if isinstance(path, (str, os.PathLike)) else None
        if count:
            saved(path, count, may_wait=True, content=content())
        return result

    patches.wrap(torch, "save", save)


def _digest(path: Any) -> str:
    """A path may come from an argument, which is not stored in clear."""
    return hashlib.sha256(os.fsencode(str(path))).hexdigest()[:16]
