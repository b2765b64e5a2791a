"""Keeps a process that repeats the prelude from undoing what the run has written.

A script may clear its output folder or begin its log with mode "w", which is harmless only at the start of a run. In a later
process no write changes the run's files, and a file that is still open when training resumes is appended to.
"""

from __future__ import annotations

import builtins
import contextlib
import io
import os
import shutil
import tempfile
import weakref
from collections.abc import Callable
from typing import Any, BinaryIO

import torch

from .._patching import Patches
from .callers import is_script_calling
from .folders import Folders
from .host import HostNotes
from .paths import is_scratch, is_temporary, is_within, temporary_folder
from .sources import SETTINGS, Sources
from .trained_files import TrainedFiles

SLACK_SECONDS = 2.0  # of a file's times


class RunFiles:
    """Acts from its construction until `end`.

    since: when the ranks began the script; None in their own prelude, which has all its effects
    made: the files and folders that this process has created
    has_skipped: a call of the script has been left out
    """

    def __init__(self, host: HostNotes, sources: Sources, folders: Folders, trained: TrainedFiles, since: float | None) -> None:
        self._host, self._sources, self._folders, self._trained, self._since = host, sources, folders, trained, since
        self._pid = os.getpid()
        self._emptied: set[str] = set()
        self._diverted: list[tuple[BinaryIO, str, Callable[[], Any]]] = []
        self.made: set[str] = set()
        self.has_skipped = False
        self._patches = patches = Patches()
        for module in (builtins, io):
            patches.wrap(module, "open", self._open)
        patches.wrap(torch, "save", self._save)
        patches.wrap(os, "mkdir", self._mkdir)
        if since is None:
            patches.wrap(shutil, "rmtree", self._clear)
        else:
            for owner, name in ((os, "remove"), (os, "unlink"), (os, "rmdir"), (shutil, "rmtree")):
                patches.wrap(owner, name, self._remove)
            for name in ("rename", "replace"):
                patches.wrap(os, name, self._rename)

    def end(self) -> None:
        """What the script writes from now on reaches its files."""
        self._patches.close()
        diverted, self._diverted = self._diverted, []
        for stand_in, path, file in diverted:
            with contextlib.suppress(AttributeError, ValueError):  # it is closed
                file().flush()
            with stand_in, contextlib.suppress(OSError):
                _redirect(stand_in, path)

    def new_folders(self) -> list[str]:
        """The outermost folders that this process has made for its output."""
        outer = [path for path in self.made if not is_within(os.path.dirname(path), self.made)]
        return sorted(path for path in outer if os.path.isdir(path) and not is_scratch(path) and not is_temporary(path))

    def _path(self, name: Any) -> str | None:
        """None unless the script, in this process, means a file by its name."""
        if os.getpid() != self._pid or not isinstance(name, (str, bytes, os.PathLike)):
            return None
        path = os.path.abspath(os.fsdecode(name))
        return path if not is_scratch(path) and is_script_calling() else None

    def _is_the_runs(self, path: str | None) -> bool:
        """An older file is left from another run, as on a new host. One that the ranks have emptied twice holds passing results."""
        if path is None or self._since is None or is_within(path, self.made) or self._host.has(f"rewritten {path}"):
            return False
        try:
            is_the_runs = os.lstat(path).st_ctime >= self._since - SLACK_SECONDS
        except OSError:
            return False
        self.has_skipped |= is_the_runs
        return is_the_runs

    def _open(self, plain: Callable[..., Any], file: Any, mode: Any = "r", *arguments: Any, **named: Any) -> Any:
        if mode in ("r", "rt", "rb") and not named.get("opener"):
            return self._open_to_read(plain, file, mode, *arguments, **named)
        empties = isinstance(mode, str) and ("w" in mode or "x" in mode)
        path = self._path(file) if empties or "a" in str(mode) else None
        self._note_emptied(path if empties else None)
        if path and not named.get("opener") and os.path.isfile(path) and self._is_the_runs(path):
            stand_in = tempfile.TemporaryFile(dir=temporary_folder())  # noqa: SIM115 - `end` closes it
            opened = _named(plain(f"/proc/self/fd/{stand_in.fileno()}", mode.replace("x", "w"), *arguments, **named), file)
            self._diverted.append((stand_in, path, weakref.ref(opened)))
            return opened
        is_new = path and not os.path.lexists(path)
        opened = plain(file, mode, *arguments, **named)
        self.made.update([path] if path and is_new else [])
        return opened

    def _note_emptied(self, path: str | None) -> None:
        if path and self._since is None:
            if path in self._emptied:
                self._host.note(f"rewritten {path}")
            self._emptied.add(path)

    def _open_to_read(self, plain: Callable[..., Any], file: Any, *arguments: Any, **named: Any) -> Any:
        path = self._path(file) if isinstance(file, (str, os.PathLike)) and str(os.fspath(file)).endswith(SETTINGS) else None
        is_settled = path and not is_within(path, self.made) and not self._host.has(f"rewritten {path}")
        former = self._sources.settings(path, is_kept=self._since is not None) if path and is_settled else None
        if former is None:
            return plain(file, *arguments, **named)
        self.has_skipped = True
        with tempfile.TemporaryFile(dir=temporary_folder()) as stand_in:
            stand_in.write(former)
            stand_in.flush()
            return _named(plain(f"/proc/self/fd/{stand_in.fileno()}", *arguments, **named), file)

    def _save(self, plain: Callable[..., None], *arguments: Any, **named: Any) -> None:
        """PyTorch opens the file natively."""
        path = self._path(arguments[1] if len(arguments) > 1 else named.get("f"))
        self._note_emptied(path)
        if not self._is_the_runs(path):
            if path and self._since is not None:
                open(path, "wb").close()  # for a spare's guard to see
            plain(*arguments, **named)

    def _remove(self, plain: Callable[..., None], path: Any, *arguments: Any, **named: Any) -> None:
        if named.get("dir_fd") is not None or not self._is_the_runs(self._path(path)):
            plain(path, *arguments, **named)

    def _clear(self, plain: Callable[..., None], path: Any, *arguments: Any, **named: Any) -> None:
        tree = None if named.get("dir_fd") is not None else self._path(path)
        if not (tree and self._trained.clear(tree)):
            plain(path, *arguments, **named)

    def _rename(self, plain: Callable[..., None], src: Any, dst: Any, **named: Any) -> None:
        """A script may move the former output aside, or put a finished file in its place."""
        source, target = (None, None) if named else (self._path(src), self._path(dst))
        if self._is_the_runs(source):
            return
        if not self._is_the_runs(target):
            plain(src, dst, **named)
        else:
            (shutil.rmtree if os.path.isdir(src) else os.remove)(src)

    def _mkdir(self, plain: Callable[..., None], path: Any, *arguments: Any, **named: Any) -> None:
        whole = None if named.get("dir_fd") is not None else self._path(path)
        if not whole:
            plain(path, *arguments, **named)
        elif not (self._folders.follows_former(whole) or self._is_kept_folder(whole)):
            plain(path, *arguments, **named)
            self._folders.made(whole)
            self.made.update([] if self._since is None else [whole])

    def _is_kept_folder(self, path: str) -> bool:
        return os.path.isdir(path) and (path in self._trained.folders or self._is_the_runs(path))


def _named(opened: Any, name: Any) -> Any:
    binary = getattr(opened, "buffer", opened)
    getattr(binary, "raw", binary).name = os.fspath(name)
    return opened


def _redirect(stand_in: BinaryIO, path: str) -> None:
    """The script may have duplicated the descriptor, as its standard output say."""
    own = os.fstat(stand_in.fileno())
    for descriptor in {*map(int, os.listdir("/proc/self/fd"))} - {stand_in.fileno()}:
        try:
            is_same = os.path.samestat(os.fstat(descriptor), own)
        except OSError:
            continue
        if is_same:
            real = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o666)
            os.dup2(real, descriptor, os.get_inheritable(descriptor))
            os.close(real)
