"""Tells an error in Muster's own code from one of the script, its libraries or the machine."""

from __future__ import annotations

import dis
import traceback
from types import TracebackType

from .._walk.ownership import PACKAGE, STANDARD_LIBRARY

OF_THE_MACHINE = ("cuda", "nccl", "gloo", "memory", "connection", "timed out", "timeout")  # PyTorch raises these at any line
LOOKUPS = ("__getattr__", "__getattribute__")  # Muster has asked an object for an attribute

# These pass a call of the script on.
RELAYS = (f"{PACKAGE}_patching/", *(f"{PACKAGE}_launch/{name}.py" for name in ("callers", "files", "children", "spare")))
# These compile and import the script's code.
LOADERS = tuple(f"{PACKAGE}{name}.py" for name in ("_launch/program", "_launch/sources", "preload/muster_hooks"))
# These call libraries and the script's objects in ways that the script does not.
RECORDERS = tuple(f"{PACKAGE}adapters/_loops/{name}.py" for name in ("inventory", "variables"))


def explanation(error: BaseException | None) -> str | None:
    """A phrase that follows "because", if the error or one of its causes is Muster's."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        place = place_of_own(error)
        if place:
            return f"Muster's own code has failed at {place} with {summary(error)}"
        error = error.__cause__
    return None


def place_of_own(error: BaseException) -> str | None:
    """Where in Muster the error arose; None if it is not Muster's, or if Muster has raised it to tell the user something."""
    is_machines = isinstance(error, RuntimeError) and any(sign in f"{type(error)} {error}".lower() for sign in OF_THE_MACHINE)
    if not isinstance(error, Exception) or isinstance(error, (OSError, MemoryError)) or is_machines:
        return None
    entries: list[TracebackType] = []
    entry = error.__traceback__
    while entry:
        is_pythons = _path(entry).startswith((STANDARD_LIBRARY, "<frozen")) and "-packages/" not in _path(entry)
        entries += [] if is_pythons or _is_calling(entry, RELAYS) else [entry]
        entry = entry.tb_next
    names = [each.tb_frame.f_code.co_name for each in entries]
    last = max((at for at, each in enumerate(entries) if _path(each).startswith(PACKAGE)), default=None)
    if last is None:
        return None
    own = entries[last]
    if last + 1 < len(entries) and names[last + 1] not in LOOKUPS and not any(_path(each) in RECORDERS for each in entries):
        return None
    is_meant = _operation(own) == "RAISE_VARARGS" and not isinstance(error, AssertionError)
    return None if is_meant or _is_calling(own, LOADERS) else f"{_path(own)[len(PACKAGE) :]}:{own.tb_lineno}"


def summary(error: BaseException) -> str:
    return " ".join(traceback.format_exception_only(type(error), error)[-1].split())[:300]


def _path(entry: TracebackType) -> str:
    return entry.tb_frame.f_code.co_filename


def _operation(entry: TracebackType) -> str:
    """Python 3.11 may point into the cache behind an instruction."""
    begun = [each.opname for each in dis.get_instructions(entry.tb_frame.f_code) if each.offset <= entry.tb_lasti]
    return begun[-1] if begun else ""


def _is_calling(entry: TracebackType, files: tuple[str, ...]) -> bool:
    return _path(entry).startswith(files) and any(word in _operation(entry) for word in ("CALL", "RAISE"))
