"""Tells an error in Muster's own code from one of the script, its libraries or the machine."""

from __future__ import annotations

import dis
import os
import traceback
from types import TracebackType

from .._walk.ownership import PACKAGE, STANDARD_LIBRARY
from .callers import LAUNCHER, RELAYS

OF_THE_MACHINE = ("cuda", "nccl", "gloo", "memory", "connection", "timed out", "timeout")  # PyTorch raises these at any line
LOOKUPS = ("__getattr__", "__getattribute__")


def place_of_own(error: BaseException) -> str | None:
    """Where in Muster the error arose; None if it is not Muster's, or if Muster has raised it to tell the user something."""
    is_machines = isinstance(error, RuntimeError) and any(sign in f"{type(error)} {error}".lower() for sign in OF_THE_MACHINE)
    if not isinstance(error, Exception) or isinstance(error, (OSError, MemoryError)) or is_machines:
        return None
    entries: list[TracebackType] = []
    entry = error.__traceback__
    while entry:
        path = entry.tb_frame.f_code.co_filename
        is_pythons = path.startswith((STANDARD_LIBRARY, "<frozen")) and "-packages/" not in path
        entries += [] if is_pythons or path.startswith(RELAYS) else [entry]
        entry = entry.tb_next
    names = [each.tb_frame.f_code.co_name for each in entries]
    last = max((at for at, each in enumerate(entries) if each.tb_frame.f_code.co_filename.startswith(PACKAGE)), default=None)
    if last is None or (last + 1 < len(entries) and names[last + 1] not in LOOKUPS):  # Muster has asked an object for an attribute
        return None
    code = entries[last].tb_frame.f_code
    is_meant = dis.opname[code.co_code[entries[last].tb_lasti]] == "RAISE_VARARGS" and not isinstance(error, AssertionError)
    is_loading = code.co_filename == LAUNCHER or os.path.basename(code.co_filename) in ("sources.py", "muster_hooks.py")
    return None if is_meant or is_loading else f"{code.co_filename[len(PACKAGE) :]}:{entries[last].tb_lineno}"


def summary(error: BaseException) -> str:
    return " ".join(traceback.format_exception_only(type(error), error)[-1].split())[:300]
