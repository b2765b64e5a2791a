"""Tells an error in Muster's own code from an error of the script, its libraries or the machine."""

from __future__ import annotations

import dis
import traceback
from types import TracebackType

from .._objects.ownership import PACKAGE, STANDARD_LIBRARY

OF_THE_MACHINE = ("cuda", "nccl", "gloo", "memory", "connection", "timed out", "timeout")  # PyTorch raises such errors at any line
OF_A_TENSOR = ("memory format", "memory location")
LOOKUPS = ("__getattr__", "__getattribute__")  # Muster has asked an object for an attribute

# These files pass a call of the script on.
RELAYS = (
    f"{PACKAGE}_patching/",
    *(f"{PACKAGE}_launch/{name}.py" for name in ("callers", "files", "children", "spare", "own_output", "folders", "native_writes")),
    *(f"{PACKAGE}_loggers/{name}.py" for name in ("tensorboard", "mlflow", "wandb")),
    *(f"{PACKAGE}_before_script/muster_{name}.py" for name in ("attempts", "launchers")),
)
# These files compile and import the script's code.
LOADERS = tuple(f"{PACKAGE}{name}.py" for name in ("_launch/program", "_launch/sources", "_before_script/muster_hooks"))
# These files call libraries and the script's objects in ways that the script does not.
RECORDERS = tuple(
    f"{PACKAGE}{name}.py"
    for name in ("_frameworks/rewritten/inventory", "_frameworks/rewritten/variables", "_objects/whole", "_objects/whole_copies")
)
# These files compute with the script's tensors, whose class may implement only the operators that the script needs.
COPIERS = tuple(
    PACKAGE + name
    for name in ("_tensors/", "_snapshots/staging", "_state/rollback", "_state/buffer_copies", "_checks/digests", "_checks/gradient_norms")
)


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
    """Where in Muster the error arose; None if it is not Muster's, or if Muster has raised it on purpose, for the user."""
    if not isinstance(error, Exception) or _is_machines(error):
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
    is_copying = _path(own).startswith(COPIERS)
    if last + 1 < len(entries) and names[last + 1] not in LOOKUPS and not (is_copying or any(_path(each) in RECORDERS for each in entries)):
        return None
    is_gap = isinstance(error, AssertionError) or (is_copying and isinstance(error, NotImplementedError))
    is_meant = _operation(own) == "RAISE_VARARGS" and not is_gap
    return None if is_meant or _is_calling(own, LOADERS) else f"{_path(own)[len(PACKAGE) :]}:{own.tb_lineno}"


def _is_machines(error: Exception) -> bool:
    if isinstance(error, NotImplementedError):  # PyTorch lists the backends that have the operator, CUDA among them
        return False
    text = f"{type(error)} {error}".lower()
    is_named = any(sign in text for sign in OF_THE_MACHINE) and not any(sign in text for sign in OF_A_TENSOR)
    return isinstance(error, (OSError, MemoryError)) or (isinstance(error, RuntimeError) and is_named)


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
