"""Keeps a script that clears a folder at its start from deleting what training has written there.

At a resume, a reload or another world size, the prelude has its effects again, since it may have to write other files. So the
files of earlier preludes are deleted, and those of training stay. The time of a file's last change tells them apart.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Callable, Iterator

from .footprint import run_note

NOTE = "restart/prelude-times"
TICK_SECONDS = 0.01  # by which the clock of a file system lags


class TrainedFiles:
    """Made when a prelude begins. A file counts as written by training unless a note shows otherwise.

    step: the step after which training resumes
    folders: the folders that the script has deleted, and that are still there
    """

    def __init__(self, step: int, say: Callable[[str], None]) -> None:
        self._step, self._say = step, say
        self._began = time.time() if step else 0.0  # what precedes the run is not its work either
        self._noted: list[list[float]] | None = None  # `_earlier`, in the process that writes the note
        self.folders: set[str] = set()

    def prelude_begins(self) -> None:
        """Called by one rank of each host, if the prelude has its effects."""
        self._noted = self._earlier()
        run_note(NOTE).write(json.dumps([self._noted, self._began, self._step]).encode(), stores=False)

    def prelude_ends(self, stores: bool) -> None:
        if self._noted is not None:
            preludes = [*self._noted, [self._began, time.time()]]
            run_note(NOTE).write(json.dumps([preludes, None, None]).encode(), stores)

    def _earlier(self) -> list[list[float]]:
        """Returns when each earlier prelude began and ended. No work has followed one that was cut short at this same step."""
        note = run_note(NOTE).read() if self._step else None
        whole, began, step = json.loads(note) if note else ([], None, None)
        return [*whole, [began, self._began]] if began is not None and step == self._step else whole

    def clear(self, tree: str) -> bool:
        """Deletes all but the files of training. Returns False, and deletes nothing, if the tree has no such file."""
        changed = dict(_leaves(tree)) if self._step and not os.path.islink(tree) else {}
        older = {path: when for path, when in changed.items() if when < self._began - TICK_SECONDS}
        preludes = self._earlier() if older else []
        kept = {path for path, when in older.items() if not any(began - TICK_SECONDS <= when <= ended for began, ended in preludes)}
        if not kept:
            return False
        for path in changed.keys() - kept:
            with contextlib.suppress(FileNotFoundError):  # another rank clears the tree too
                (os.rmdir if os.path.isdir(path) and not os.path.islink(path) else os.unlink)(path)
        for folder, _, _ in os.walk(tree, topdown=False):
            if folder not in kept:
                with contextlib.suppress(OSError):  # it has files of training
                    os.rmdir(folder)
        self.folders.update(folder for folder, _, _ in os.walk(tree))
        self._say(f"the script deletes {tree} again in a new process, and Muster keeps what this run's training has written there")
        return True


def _leaves(tree: str) -> Iterator[tuple[str, float]]:
    """Yields the files, the links and the empty folders below the tree, each with the time of its last change."""
    for folder, folders, files in os.walk(tree):
        paths = [os.path.join(folder, name) for name in (*files, *(each for each in folders if os.path.islink(os.path.join(folder, each))))]
        for path in paths if paths or folders or folder == tree else [folder]:
            with contextlib.suppress(FileNotFoundError):
                yield path, os.lstat(path).st_mtime
