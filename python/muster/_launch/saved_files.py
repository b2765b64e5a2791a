"""Undoes what a later process does to the files that the prelude writes through native code, such as recreating a table of results.

Each file is copied before the script starts, and put back before training resumes. No rank trains in between. The copy is stored
beside the file, so that all processes which see the file, on any host, share one copy.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable, Iterable

from .native_writes import MAPPED, SQLITE, NativeFile, is_open

LOCKED_SECONDS = 5.0


class SavedFiles:
    """Its construction makes the copies.

    step: the step after which training resumes. A copy that a killed process has left for this step is still valid
    """

    def __init__(self, files: Iterable[NativeFile], step: int, say: Callable[[str], None]) -> None:
        self._say = say
        self._copies: dict[NativeFile, str] = {}
        for file in files:
            folder, name = os.path.split(file.path)
            self._copies[file] = copy = os.path.join(folder, f".{name}.muster-step-{step}")
            try:
                if not os.path.exists(copy) and _holds_results(file):
                    _save(file, copy)
            except OSError as problem:
                say(f"a new process may overwrite {file.path}, which cannot be copied first: {problem}")

    def put_back(self) -> None:
        """All new processes have run the prelude. The process that succeeds in renaming a copy puts it back."""
        copies, self._copies = self._copies, {}
        for file, copy in copies.items():
            taken = _own_name(copy)
            try:
                os.rename(copy, taken)
            except OSError:
                continue
            try:
                if file.kind not in (SQLITE, MAPPED) and is_open(file.path):
                    raise OSError("the script has it open, and its library would not notice the change")
                _copy(file.kind, taken, file.path)
                os.remove(taken)
            except OSError as problem:
                self._say(f"a new process has written {file.path} again, and its former content is kept in {taken}, because {problem}")


def _holds_results(file: NativeFile) -> bool:
    """A file that training has not changed, such as a prepared dataset, is only written again. A database or a mapping may
    change without a new time stamp."""
    return os.path.isfile(file.path) and (file.kind in (SQLITE, MAPPED) or os.stat(file.path).st_mtime_ns != file.modified_ns)


def _save(file: NativeFile, copy: str) -> None:
    """The first copy wins: another process changes the file only after a copy exists."""
    draft = _own_name(copy)
    try:
        _copy(file.kind, file.path, draft)
        try:
            os.link(draft, copy)
        except OSError:
            if not os.path.exists(copy):  # the file system has no links
                os.rename(draft, copy)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.remove(draft)


def _own_name(path: str) -> str:
    return f"{path}.{os.urandom(4).hex()}"


def _copy(kind: str, source: str, target: str) -> None:
    """Writes in place, because other processes may have the target open or mapped."""
    if kind == SQLITE:
        _copy_database(source, target)
        return
    with open(source, "rb") as read, open(target, "r+b" if os.path.exists(target) else "wb") as written:
        shutil.copyfileobj(read, written)
        written.truncate()


def _copy_database(source: str, target: str) -> None:
    """SQLite's own backup includes the write-ahead log, and open connections notice it."""
    import sqlite3  # not every Python has it

    def give_up_if_locked(status: int, *_: int) -> None:
        if status in (5, 6):  # SQLITE_BUSY and SQLITE_LOCKED, which the backup would wait out for ever
            raise OSError("a transaction holds the database's lock")

    try:
        with contextlib.ExitStack() as stack:
            read, written = (stack.enter_context(contextlib.closing(sqlite3.connect(path, timeout=LOCKED_SECONDS))) for path in (source, target))
            read.backup(written, progress=give_up_if_locked)
    except sqlite3.Error as problem:
        raise OSError(str(problem)) from problem
