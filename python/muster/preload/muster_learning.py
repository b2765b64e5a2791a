"""Writes down what a rank imports, for the parent of later ranks."""

from __future__ import annotations

import os
import sys

from muster_libraries import CORE, FRAMEWORKS, framework, package

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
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


def writer(homes: tuple[str, ...]) -> str:
    """Whose code changes the environment at this moment: `own`, `library`, or empty for the known libraries."""
    frame: Any = sys._getframe(1).f_back
    while frame and not place_of(frame.f_code.co_filename):
        frame = frame.f_back
    if not frame or package(str(frame.f_globals.get("__name__"))) in CORE:
        return ""
    file = frame.f_code.co_filename
    own = file.startswith(homes) or not os.path.isabs(file)
    return "own" if own and not any(mark in file for mark in LIBRARIES) else "library"


def executed(frame: Any) -> str:
    """The module whose code this frame of the import system runs. Lazy modules use `importlib`, which raises no `import` event."""
    if not frame or frame.f_code.co_name != "_call_with_frames_removed":  # no frame runs the script itself
        return ""
    names = frame.f_locals["args"][-1]
    name = names.get("__name__", "") if isinstance(names, dict) else ""
    return name if name in sys.modules else ""


def importers() -> list[str]:
    """The libraries that are being imported at this moment, except the known ones and the frameworks."""
    found = []
    frame: Any = sys._getframe(1)
    while frame:
        if frame.f_code.co_name == "<module>" and place_of(frame.f_code.co_filename).startswith("libraries "):
            found.append(package(str(frame.f_globals.get("__name__"))))
        frame = frame.f_back
    return [name for name in found if name not in CORE and not framework(name) and name != "__main__"]


def clearing(frame: Any) -> bool:
    """Whether this frame removes a variable for a library's call of `os.environ.clear`."""
    callers: list[Any] = []
    while frame and len(callers) < 4:
        callers.append(frame.f_code)
        frame = frame.f_back
    return len(callers) == 4 and callers[2].co_name == "clear" and not place_of(callers[3].co_filename).startswith("own ")


def begin(path: str) -> None:
    """From now on a line is added for each module that is looked for, in that order, for each environment variable that is
    changed, for each folder that is inserted into `sys.path`, and for each library that is the first to import a framework."""
    main = os.getpid()
    told: set[str] = set()
    getpid, open_file, write, close = os.getpid, os.open, os.write, os.close  # also while Python ends
    flags = os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC

    homes = (os.getcwd() + os.sep, os.path.dirname(os.path.abspath(sys.argv[0])) + os.sep)
    original = list(sys.path)
    folders = list(original)
    variables: set[tuple[str, str]] = set()
    cleared: dict[bytes, bytes | None] = {}  # what `os.environ.clear` has removed
    last = "-"  # the module that was imported last

    def note(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in {"import", "exec", "os.putenv", "os.unsetenv"}:  # each `id` is an event, for the life of the process
            return
        if event == "import":
            note_import(arguments[0])
        elif event == "exec" and hasattr(arguments[0], "co_filename"):
            place = place_of(arguments[0].co_filename)
            if place:
                note_import(executed(sys._getframe().f_back))
            tell(place)
        elif event == "os.unsetenv" and clearing(sys._getframe(1)):
            cleared[arguments[0]] = os.environb.get(arguments[0])
        elif event == "os.putenv" and cleared.pop(arguments[0], None) == arguments[1]:
            pass  # Accelerate and `mock.patch.dict` empty the environment and restore it
        elif event in ("os.putenv", "os.unsetenv"):
            note_variable(os.fsdecode(arguments[0]), writer(homes))

    def note_import(name: str) -> None:
        nonlocal last
        note_folders()
        if name and "import " + name not in told:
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
        if not line or line in told or getpid() != main:
            return
        told.add(line)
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

    sys.addaudithook(note)
