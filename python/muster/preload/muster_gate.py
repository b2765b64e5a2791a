"""Finds the point in a script up to which a spare may run in advance.

Imports of installed libraries run freely, as in a parent. The script's own code runs until it is about to see or change something
outside its process: a file, a socket, another process. After its leading imports it also stops before the clock and any native
library, so it can parse its arguments and import the modules that they name, but cannot build a model.
"""

from __future__ import annotations

import _ast
import _frozen_importlib
import os
import sys
import time

from muster_draws import CLOCK, NATIVE
from muster_libraries import INSTALLED, package, standard

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

OUTSIDE = ("posix", "io", "_io", "_socket", "_posixsubprocess", "_signal", "_sqlite3", "select", "fcntl", "mmap")
OUTSIDE_METHODS = ("socket.", "TextIOWrapper.read", "BufferedReader.read")
WAITING = ("input", "sleep", "start_new_thread", "start_joinable_thread")
# The functions of those modules that concern this process alone
INSIDE = frozenset(
    (  # noqa: SIM905
        "_path_normpath _path_splitroot_ex cpu_count fspath get_terminal_size getcwd getegid geteuid getgid gethostname getpid getsignal "
        "getuid isatty putenv register_at_fork sched_getaffinity sysconf text_encoding uname unsetenv urandom"
    ).split()
)
# Modules that look only at installed code, or at the machine. A name includes everything below it.
STATIC = tuple(
    name + "."
    for name in (  # noqa: SIM905
        "ctypes.util gettext importlib importlib_metadata inspect linecache pkg_resources pkgutil platform sysconfig traceback warnings "
        "torch._dynamo torch._inductor torch._library torch.cuda torch.jit torch.library triton"
    ).split()
)
COMPUTING = ("torch", "numpy", "jax", "tensorflow", "ctypes", "cffi")
# These packages reach files through calls that a profiler does not see.
UNSEEN = ("h5py", "lmdb", "netCDF4", "tables")
DEFINING = (_ast.FunctionDef, _ast.AsyncFunctionDef, _ast.ClassDef, _ast.For, _ast.While, _ast.With)


class Gate:
    """Profiles the script's own code, and times its imports. Imports are detected as in `muster_draws.Draws`.

    folder: the folder of this package
    reached: called with a clause that describes the script's next action, before that action
    imported: called with the file of each module that has been imported
    seconds: CPU time of the imports so far, by package
    """

    def __init__(self, folder: str, reached: Callable[[str], None], imported: Callable[[str], None]) -> None:
        self.seconds: dict[str, float] = {}
        self._folder, self._reached, self._imported = folder, reached, imported
        self._running: list[tuple[str, bool]] = []  # the modules that are being imported, and whether each is the script's own
        self._since = time.process_time()
        self._imports_end: int | None = None  # a line of the main script
        self._is_open = False

    def open(self) -> None:
        self._is_open = True
        _frozen_importlib.ModuleSpec._initializing = property(_is_initializing, self._switch)  # type: ignore[attr-defined]
        sys.setprofile(self._profile)

    def close(self) -> None:
        if self._is_open:
            self._is_open = False
            self._count()
            sys.setprofile(None)
            del _frozen_importlib.ModuleSpec._initializing  # type: ignore[attr-defined]

    def in_script(self) -> bool:
        """Whether the script's own code has made the current call, for a purpose of its own."""
        return self._is_open and self._is_own() and self._caller(sys._getframe(1)) is not None

    def _is_own(self) -> bool:
        return not self._running or self._running[-1][1]

    def _count(self) -> None:
        now = time.process_time()
        if self._running:
            top = package(self._running[-1][0])
            self.seconds[top] = self.seconds.get(top, 0.0) + now - self._since
        self._since = now

    def _switch(self, spec: Any, begins: bool) -> None:
        sys.setprofile(None)
        spec.__dict__["_initializing"] = begins
        self._count()
        file = spec.origin if spec.has_location else ""
        entry = spec.name, bool(file) and package(spec.name) != "muster" and not any(mark in file for mark in INSTALLED)
        if begins:
            self._running.append(entry)
        elif entry in self._running:
            self._running.remove(entry)
            self._imported(file)
        if self._is_open and self._is_own():
            sys.setprofile(self._profile)

    def _profile(self, frame: FrameType, event: str, function: Any) -> None:
        if not self._is_open:  # another thread has closed the gate
            sys.setprofile(None)
        elif event == "c_call":
            self._native(frame, function.__module__ or "", function.__qualname__, function.__self__)
        elif event == "call":
            top = package(str(frame.f_globals.get("__name__")))
            always = top == "muster" or top in UNSEEN
            if always or top in COMPUTING and not self._running:
                self._stop(frame.f_back, f"{top}.{frame.f_code.co_name}", always)

    def _native(self, frame: FrameType, module: str, name: str, owner: object) -> None:
        if module in OUTSIDE and name not in INSIDE or name in WAITING or name.startswith(OUTSIDE_METHODS):
            if frame.f_code.co_name not in ("realpath", "_joinrealpath"):  # mostly of `__file__`
                self._stop(frame, name, True)
        elif not self._running:
            kind = owner if isinstance(owner, type) else type(owner)
            is_clock = NATIVE.get(name) == CLOCK and frame.f_globals.get("__name__") != "logging"
            if is_clock or not standard(module or str(kind.__module__)) and not _is_python(kind):
                self._stop(frame, name, False)

    def _stop(self, frame: FrameType | None, name: str, always: bool) -> None:
        """always: also among the leading imports"""
        caller = self._caller(frame)
        if caller and (always or self._is_past_imports(caller)):
            self._reached(f"{os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno} calls {name}")

    def _caller(self, frame: FrameType | None) -> FrameType | None:
        """The module whose code has made this call. None if the call is a part of an import, or only looks at installed code."""
        while frame and frame.f_code.co_name != "<module>":
            name = str(frame.f_globals.get("__name__"))
            if (name + ".").startswith(STATIC) or name.startswith("_frozen_importlib"):
                return None
            frame = frame.f_back
        if not frame or frame.f_globals.get("__package__") == "muster._launch":
            return None
        return None if os.path.dirname(frame.f_code.co_filename) == self._folder else frame

    def _is_past_imports(self, main: FrameType) -> bool:
        if self._imports_end is None:
            self._imports_end = _end_of_imports(main.f_code.co_filename)
        return main.f_lineno > self._imports_end


def _is_initializing(spec: Any) -> object:
    return spec.__dict__.get("_initializing", False)


def _is_python(kind: type) -> bool:
    """Whether a class has its native methods from the standard library, as a subclass of `dict` has."""
    return kind is not type(sys) and all(base.__flags__ & 1 << 9 or standard(base.__module__) for base in kind.__mro__)


def _end_of_imports(file: str) -> int:
    """The last line of the last import that stands before the script's first definition or loop."""
    try:
        with open(file, "rb") as source:
            body = compile(source.read(), file, "exec", _ast.PyCF_ONLY_AST).body  # type: ignore[attr-defined]
    except (OSError, SyntaxError, ValueError):
        return 0
    end = 0
    for statement in body:
        if isinstance(statement, DEFINING):
            break
        first = statement.body[0] if isinstance(statement, _ast.Try) else statement
        if isinstance(first, (_ast.Import, _ast.ImportFrom)):
            end = statement.end_lineno or end
    return end
