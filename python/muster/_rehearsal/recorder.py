"""Where the rest of the package reports to a rehearsal. Outside of one, these functions do nothing."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Mapping
from typing import Any

from .._before_script.muster_attempts import REHEARSAL
from .._objects.graph import Graph
from .description import Describer

FIRST_CUT, CUT_EVERY = 8, 15  # steps. Each cut comes three steps after a snapshot
LOOK_SECONDS = 0.01

_recorder: _Recorder | None = None
_graph: Graph | None = None


def folder() -> str:
    """Empty outside of a rehearsal."""
    return os.environ.get(REHEARSAL, "")


def begin() -> None:
    """Called before the first step of a training."""
    global _recorder
    if _recorder is None and folder():
        _recorder = _Recorder(folder())


def follow(graph: Graph | None) -> None:
    """Sets the script's objects that later steps describe."""
    global _graph
    _graph = graph if folder() else None


def is_on() -> bool:
    return _recorder is not None


def stepped(place: tuple[int, int, int], step: int, saved: Callable[[], int], objects: Mapping[str, Any]) -> None:
    """place: the generation, the rank and the world size
    saved: waits for the newest snapshot of this process, and returns its step; 0 without one
    objects: the objects that the script has registered"""
    if _recorder:
        _recorder.stepped(place, step, saved, objects)


class _Recorder:
    def __init__(self, path: str) -> None:
        self._folder, self._describer = path, Describer()
        self._steps: list[dict[str, Any]] = []  # the descriptions since the last cut
        self._before: int | None = None

    def stepped(self, place: tuple[int, int, int], step: int, saved: Callable[[], int], objects: Mapping[str, Any]) -> None:
        before, self._before = step - 1 if self._before is None else self._before, step
        self._steps.append({"step": step, **self._describer.describe(_graph, objects)})
        if (step - FIRST_CUT) // CUT_EVERY > (before - FIRST_CUT) // CUT_EVERY:
            self._wait_at_cut(place, step, saved())

    def _wait_at_cut(self, place: tuple[int, int, int], step: int, saved: int) -> None:
        (generation, rank, size), steps, self._steps = place, self._steps, []
        cut = {"generation": generation, "step": step, "rank": rank, "worldSize": size, "pid": os.getpid(), "saved": saved, "steps": steps}
        path = os.path.join(self._folder, f"cut-{generation}-{step}-{rank}")
        with open(f"{path}.new", "w", encoding="utf-8") as file:
            json.dump(cut, file)
        os.replace(f"{path}.new", f"{path}.json")
        while os.path.isdir(self._folder) and not os.path.exists(os.path.join(self._folder, f"go-{generation}-{step}")):
            time.sleep(LOOK_SECONDS)
