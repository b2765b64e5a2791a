"""Records the imports of a rank, for the parent of later ranks.

No audit hook is used: Python cannot remove such a hook, and calls it for each `id()`, and so for each hash of a tensor.
"""

from __future__ import annotations

import os
import sys

from muster_libraries import CORE, FRAMEWORKS, framework, package

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

LIBRARIES = ("/site-packages/", "/dist-packages/")


def place_of(file: str) -> str:
    """A line for a file whose code runs: a folder of libraries, or a file of the user's; empty: Python's own."""
    for mark in LIBRARIES:
        at = file.find(mark)
        if at >= 0:
            return "libraries " + file[: at + len(mark) - 1]
    if not file.endswith(".py") or file.startswith((sys.base_prefix + "/lib/", "<")):
        return ""
    try:
        return f"own {os.stat(file).st_mtime_ns // 1_000_000} {os.path.abspath(file)}"
    except OSError:
        return ""


def homes_from(working: str) -> tuple[str, ...]:
    """The folders of the user's code. Under Muster's launcher, the script becomes `__main__` only when it runs.

    working: the working folder at the start"""
    script = os.path.abspath(os.path.join(working, getattr(sys.modules.get("__main__"), "__file__", None) or "-"))
    return tuple(folder + os.sep for folder in (working, os.path.dirname(script), os.path.dirname(os.path.realpath(script))))


def writer(frame: Any, working: str) -> str:
    """Whose code changes the environment in this frame: `own`, `library`, or empty for the known libraries."""
    while frame and not place_of(frame.f_code.co_filename):
        frame = frame.f_back
    if not frame or package(str(frame.f_globals.get("__name__"))) in CORE:
        return ""
    file = frame.f_code.co_filename
    is_installed = any(mark in file for mark in LIBRARIES)
    return "own" if not is_installed and (not os.path.isabs(file) or file.startswith(homes_from(working))) else "library"


def on_module(action: Callable[[Any, Any], None]) -> None:
    """Calls the action with the spec and the current frame before the code of a module's file runs.

    Python reads `ModuleSpec.cached` then, whatever the finder and the loader; from 3.15 on, an import reads only `has_location`.
    A wrapped loader would show in tracebacks."""
    kind: Any = type(sys.__spec__)

    def watch(name: str) -> None:
        plain = getattr(kind, name)

        def read(spec: Any) -> object:
            value = plain.fget(spec)
            if value is not False:  # a built-in module has no location
                action(spec, sys._getframe().f_back)
            return value

        setattr(kind, name, property(read, plain.fset))

    watch("cached")
    if sys.version_info >= (3, 15):
        watch("has_location")


def importers() -> list[str]:
    """The libraries that are being imported at this moment, except the known libraries and the frameworks."""
    names = []
    frame: Any = sys._getframe(1)
    while frame:
        if frame.f_code.co_name == "<module>" and place_of(frame.f_code.co_filename).startswith("libraries "):
            names.append(package(str(frame.f_globals.get("__name__"))))
        frame = frame.f_back
    return [name for name in names if name not in CORE and not framework(name) and name != "__main__"]


def clearing(frame: Any) -> bool:
    """Whether this frame removes a variable for a library's call of `os.environ.clear`."""
    callers: list[Any] = []
    while frame and len(callers) < 4:
        callers.append(frame.f_code)
        frame = frame.f_back
    return len(callers) == 4 and callers[2].co_name == "clear" and not place_of(callers[3].co_filename).startswith("own ")


def begin(path: str) -> None:
    """From now on a line is added for each module that is imported, in that order, for each environment variable that is
    changed, for each folder that is inserted into `sys.path`, and for each library that is the first to import a framework."""
    main = os.getpid()
    written: set[str] = set()
    files = {os.path.join(os.path.dirname(__file__), "sitecustomize.py")}  # that file imports the user's `sitecustomize`
    getpid, open_file, write, close = os.getpid, os.open, os.write, os.close  # also while Python ends
    flags = os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC

    working = os.getcwd()
    original = list(sys.path)
    folders = list(original)
    variables: set[tuple[str, str]] = set()
    cleared: dict[bytes, bytes | None] = {}  # the variables that `os.environ.clear` has removed
    last = "-"  # the module that was imported last

    plain_putenv, plain_unsetenv = os.putenv, os.unsetenv

    def note_module(spec: Any, frame: Any) -> None:
        is_imported = False  # otherwise the module runs as `__main__`, or was loaded by its path
        while frame and frame.f_code.co_filename.startswith("<frozen importlib"):
            is_imported = is_imported or frame.f_code.co_name == "_load_unlocked"
            frame = frame.f_back
        note_file(frame.f_code.co_filename if frame else "")  # `runpy.run_path` runs a file without a spec
        note_import(spec.name if is_imported else "")
        note_file(str(spec.origin))

    def note_file(file: str) -> None:
        if file not in files:
            files.add(file)
            tell(place_of(file))

    def putenv(name: Any, value: Any) -> None:
        plain_putenv(name, value)
        if cleared.pop(os.fsencode(name), None) != value:  # Accelerate and `mock.patch.dict` empty the environment and restore it
            note_variable(os.fsdecode(name), writer(sys._getframe().f_back, working))

    def unsetenv(name: Any) -> None:
        plain_unsetenv(name)
        if clearing(sys._getframe().f_back):
            cleared[os.fsencode(name)] = os.environb.get(os.fsencode(name))
        else:
            note_variable(os.fsdecode(name), writer(sys._getframe().f_back, working))

    def note_import(name: str) -> None:
        nonlocal last
        note_folders()
        if name and "import " + name not in written:
            last = name
            tell("import " + name)
            for outer in importers() if name in FRAMEWORKS else ():
                tell(f"nested {name} {outer}")

    def note_variable(name: str, by: str) -> None:
        if by and (name, by) not in variables and name.isprintable() and " " not in name:
            variables.add((name, by))
            tell(f"variable {by} {name} {last}")

    def note_folders() -> None:
        if sys.path and sys.path != folders:
            folders[:] = sys.path
            end = max((at for at, folder in enumerate(folders) if folder in original), default=len(folders))
            for folder in folders[:end]:
                if isinstance(folder, str) and folder not in original and os.path.isdir(folder or "."):
                    tell("path " + os.path.abspath(folder))

    def tell(line: str) -> None:
        if not line or line in written or getpid() != main:
            return
        written.add(line)
        try:
            file = open_file(path, flags)
        except OSError:
            return  # the agent has learnt enough
        try:
            write(file, line.encode("utf-8", "surrogateescape") + b"\n")
        except OSError:
            pass  # a full disk: the next start knows less
        finally:
            close(file)

    note_file(sys.argv[0])
    on_module(note_module)
    for holder in (os, os.environ) if sys.version_info < (3, 9) else (os,):
        vars(holder).update(putenv=putenv, unsetenv=unsetenv)
