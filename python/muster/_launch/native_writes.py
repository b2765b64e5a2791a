"""Finds the effects of a prelude that `RunFiles` cannot leave out in a later process: writes by native code, and requests to servers.

A spare would repeat these effects while the ranks train, so no spare runs ahead. A process that replaces a rank has to repeat them, and
`saved_files` undoes that for the files.
"""

from __future__ import annotations

import builtins
import contextlib
import http.client
import io
import os
import re
import socket
import stat
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch

from .._before_script.muster_hooks import when_imported
from .._objects.ownership import PACKAGE, is_installed
from .._patching import Patches
from .callers import frames, is_script_calling
from .paths import is_scratch, is_temporary, temporary_folder

SQLITE, MAPPED, OTHER = "sqlite", "mapped", "other"  # how a file is written
FILES_MAX, NAMES_MAX = 256, 4096
SLACK_SECONDS = 0.02  # the kernel dates files by a coarser clock

# These packages download into a cache, join the ranks, or are loggers that keep their run through a recovery.
HARMLESS = ("huggingface_hub", "datasets", "transformers", "fsspec", "torch", "mlflow", "wandb", "filelock", "coverage")
TEMPORARY = ("tmp", "pymp-", "torchinductor")  # how libraries begin the names of their temporary files
READING_METHODS = ("GET", "HEAD", "OPTIONS")
WRITING_SQL = re.compile(r"(?is)(?!\s*select\b).*?\b(insert|update|delete|drop|alter|replace|create(?!.*\bif\s+not\s+exists\b))\b")
QUOTED = re.compile(r"""["'}]/?([\w./-]{1,200})(?=["'])""")


class NativeFile(NamedTuple):
    """modified_ns: when the prelude ended"""

    path: str
    kind: str
    modified_ns: int


class Writes(NamedTuple):
    """What one rank has seen by the end of its prelude.

    reason: the first effect that was certainly this process's own; a phrase that follows "because"
    own: the files of such effects
    changed: the other files that the script names and that have changed, perhaps by another rank
    guarded, programs: the files that it has written through Python, and the times during which it has waited for a program
    """

    reason: str = ""
    own: Sequence[NativeFile] = ()
    changed: Sequence[NativeFile] = ()
    guarded: Sequence[str] = ()
    programs: Sequence[tuple[float, float]] = ()


def judge(ranks: Sequence[Writes]) -> tuple[str, list[NativeFile]]:
    """Pure. Returns why no spare may run the prelude, if there is a reason, and the files that native code writes in it.

    A spare runs the prelude as the second rank, so it does not repeat what only the first rank is known to do."""
    files = {file.path: file for rank in ranks for file in rank.own}
    attributed = {*files, *(path for rank in ranks for path in rank.guarded)}
    programs = {times for rank in ranks for times in rank.programs}
    changed = {file.path: file for rank in ranks for file in rank.changed if file.path not in attributed}
    unknown = [file for file in changed.values() if not any(start <= file.modified_ns / 1e9 <= end for start, end in programs)]
    reason = ranks[min(1, len(ranks) - 1)].reason or next((_writes(file.path) for file in unknown), "")
    return reason, [*files.values(), *unknown][:FILES_MAX]


class NativeWrites:
    """Watches a prelude, from its construction until `end`. It uses no audit hook, which would slow every step.

    give_up: for a spare, which may take another branch than the ranks did; called before a statement or a request has its effect
    """

    def __init__(self, give_up: Callable[[str], object] = lambda reason: None) -> None:
        self._give_up = give_up
        self._pid, self._began = os.getpid(), time.time() - SLACK_SECONDS
        self._reason = ""
        self._own: dict[str, str] = {}
        self._guarded: set[str] = set()
        self._programs: list[tuple[float, float]] = []
        self._inherited = set(_open_for_writing())
        self._patches = patches = Patches(when=lambda: os.getpid() == self._pid)
        for module in (builtins, io):
            patches.wrap(module, "open", self._open)
        for owner, name in ((torch, "save"), (os, "rename"), (os, "replace")):
            patches.wrap(owner, name, self._write_second)
        for owner, name in ((os, "system"), (subprocess, "run"), (subprocess, "call")):
            patches.wrap(owner, name, self._run)
        patches.wrap(http.client.HTTPConnection, "putrequest", self._request)
        patches.wrap(socket.socket, "connect", self._connect)
        when_imported("sqlite3", self._watch_sqlite)

    def end(self) -> None:
        """Stops watching."""
        self._patches.close()

    def seen(self, folders: Iterable[str]) -> Writes:
        """Stops watching, and returns the writes.

        folders: the folders that the script has made"""
        self.end()
        for path in _open_for_writing():
            if path not in self._inherited and path not in self._guarded and not path.endswith(("-wal", "-shm", "-journal")):
                self._note(path, OTHER)
        for path in _mapped_for_writing():
            if not path.endswith("-shm"):
                self._note(path, MAPPED if path in self._guarded else OTHER)
        own = _described(self._own.items())
        named = _described((path, OTHER) for path in _named_files(folders) if _is_output(path) and path not in self._own)
        changed = [file for file in named if file.modified_ns / 1e9 >= self._began and file.path not in self._guarded]
        return Writes(self._reason, own[:FILES_MAX], changed[:FILES_MAX], sorted(self._guarded)[:NAMES_MAX], self._programs[:FILES_MAX])

    def _note(self, path: str, kind: str) -> None:
        if _is_output(path) and not (kind == OTHER and _is_sqlite(path)):  # an open database may only be read
            self._own.setdefault(path, kind)
            self._found(_writes(path))

    def _found(self, reason: str) -> None:
        self._reason = self._reason or reason
        self._give_up(reason)

    def _guard(self, name: Any) -> None:
        if isinstance(name, (str, bytes, os.PathLike)):
            path = os.path.realpath(os.fsdecode(name))
            self._guarded.update([] if is_scratch(path) else [path])

    def _open(self, plain: Callable[..., Any], file: Any, mode: Any = "r", *arguments: Any, **named: Any) -> Any:
        if set(str(mode)) & set("wxa+"):
            self._guard(file)
        return plain(file, mode, *arguments, **named)

    def _write_second(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._guard(arguments[1] if len(arguments) > 1 else named.get("f", named.get("dst")))
        return plain(*arguments, **named)

    def _run(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """`Children` runs a program only once, so the program's writes are not repeated."""
        began = time.time()
        try:
            return plain(*arguments, **named)
        finally:
            self._programs.append((began - SLACK_SECONDS, time.time()))

    def _request(self, plain: Callable[..., Any], connection: Any, method: str, *arguments: Any, **named: Any) -> Any:
        if method not in READING_METHODS and _is_of_script():
            self._found(f"the script sends a {method} request to {connection.host} before training")
        return plain(connection, method, *arguments, **named)

    def _connect(self, plain: Callable[..., Any], own: socket.socket, address: Any) -> Any:
        """Muster sees the requests only of `http.client`, so any other connection counts as a write."""
        result = plain(own, address)
        if isinstance(address, tuple) and own.type == socket.SOCK_STREAM and _is_of_script(but=("http", "urllib3")):
            self._found(f"the script connects to {address[0]}:{address[1]} before training")
        return result

    def _watch_sqlite(self, module: Any) -> None:
        for owner in (module, module.dbapi2) if self._patches.active else ():
            self._patches.wrap(owner, "connect", self._open_database)

    def _open_database(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        connection = plain(*arguments, **named)
        name = os.fsdecode(arguments[0] if arguments else named["database"])
        path = os.path.realpath(name[len("file:") :].partition("?")[0] if name.startswith("file:") else name)

        def runs(statement: str) -> None:
            if self._patches.active and path not in self._own and WRITING_SQL.match(statement):
                self._note(path, SQLITE)

        if os.path.isfile(path) and _is_of_script():
            connection.set_trace_callback(runs)
        self._guard(path)  # so that a logger's database, or a database that has only got its tables, is not taken for an unknown write
        return connection


def _writes(path: str) -> str:
    return f"the script writes {path} through native code before training"


def _is_of_script(but: Sequence[str] = ()) -> bool:
    """Whether the script has made the running call, and not through a package in `but` or in `HARMLESS`."""
    for frame in frames():
        if not is_installed(frame.f_code.co_filename):
            break
        if str(frame.f_globals.get("__name__")).partition(".")[0] in (*HARMLESS, *but):
            return False
    return is_script_calling()


def _is_output(path: str) -> bool:
    """The log of a native library is no result, and is not worth a spare."""
    run_folder = os.environ.get("MUSTER_FALLBACK_HOOKS", "").partition(":")[2] or os.devnull
    is_unnamed = is_temporary(path) and os.path.relpath(path, temporary_folder()).startswith(TEMPORARY)
    is_others = path.startswith(("/dev/", run_folder + os.sep)) or "/.muster" in path or "/wandb/" in path
    return not (is_scratch(path) or is_unnamed or is_others or path.endswith(".log"))


def _is_sqlite(path: str) -> bool:
    """Decides by the name: closing a file would release the locks that SQLite holds on it."""
    return path.endswith((".db", ".sqlite", ".sqlite3"))


def _described(files: Iterable[tuple[str, str]]) -> list[NativeFile]:
    described = []
    for path, kind in files:
        with contextlib.suppress(OSError):
            status = os.stat(path)
            described += [NativeFile(path, kind, status.st_mtime_ns)] if stat.S_ISREG(status.st_mode) else []
    return described


def _open_for_writing() -> Iterator[str]:
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            link = f"/proc/self/fd/{descriptor}"
            if os.lstat(link).st_mode & stat.S_IWUSR and os.path.isfile(os.readlink(link)):
                yield os.readlink(link)


def is_open(path: str) -> bool:
    """Whether this process can write to the file through a descriptor or a mapping."""
    return path in (*_open_for_writing(), *_mapped_for_writing())


def _mapped_for_writing() -> list[str]:
    """The files whose memory this process shares and may change."""
    lines = [line.split(None, 5) for line in os.fsdecode(Path("/proc/self/maps").read_bytes()).splitlines()]
    return [fields[5] for fields in lines if len(fields) > 5 and fields[1] == "rw-s" and os.path.isfile(fields[5])]


def _named_files(made: Iterable[str]) -> set[str]:
    """Paths that the script's code and arguments spell out. A search of the working folder would find other jobs' files too."""
    arguments = [word.rpartition("=")[2] for word in sys.argv[1:]]
    bases = {os.getcwd(), *made, *filter(os.path.isdir, arguments)}
    names = sorted({*arguments, *(name for source in _sources() for name in QUOTED.findall(source))}, key=lambda name: "." not in name)
    paths = {os.path.join(base, name) for name in names[: NAMES_MAX // len(bases)] for base in bases}
    paths |= {os.sep + name for name in names[:NAMES_MAX] if os.sep in name}
    paths |= {os.path.join(path, "data.mdb") for path in paths if os.path.isdir(path)}  # LMDB is given a folder
    for folder in made:
        with contextlib.suppress(OSError):
            paths.update(os.path.join(folder, name) for name in os.listdir(folder)[:FILES_MAX])
    return {os.path.realpath(path) for path in paths if os.path.isfile(path)}


def _sources() -> Iterator[str]:
    files = {vars(module).get("__file__") for module in list(sys.modules.values()) if type(module) is type(sys)}
    for file in files:
        if isinstance(file, str) and file.endswith(".py") and not is_installed(file) and not file.startswith(PACKAGE):
            with contextlib.suppress(OSError):
                yield Path(file).read_text(errors="replace")
