"""Ends the run when its ranks start a launcher that a shell script or a wrapper has hidden from `muster run`.

Each rank would start a whole job of its own, on the same GPUs and with the same files. A node's only rank may start a launcher, and
so may one rank of a training, as for an evaluation. This module runs before the script, and must not import PyTorch.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType
    from typing import Any, NoReturn

REFUSAL = "each rank starts a launcher of its own"  # as in the Java class StartupError
PROGRAMS = ("torchrun", "deepspeed", "mpirun", "mpiexec", "horovodrun")
MODULES = ("torch.distributed.run", "torch.distributed.launch", "deepspeed.launcher.launch")
SIGKILL, USAGE = 9, 2


def begin(when_imported: Callable[[str, Callable[[ModuleType], object]], None]) -> None:
    """Watches torchrun's agent in this process, and the programs that the second rank of a node starts."""
    if int(os.environ.get("LOCAL_WORLD_SIZE", "1")) == 1:
        return
    when_imported("torch.distributed.launcher.api", lambda module: _guard(module, "launch_agent", lambda *_, **__: "torchrun"))
    if os.environ.get("LOCAL_RANK") == "1":
        _guard(os, "system", lambda command="", *_, **__: launcher_in(command))
        when_imported("subprocess", lambda module: _guard(module.Popen, "__init__", lambda _, args="", *__, **___: launcher_in(args)))


def launcher_in(command: Any) -> str:
    """Pure. Returns the name of the launcher that a line of the shell or a list of words starts; empty if it starts none."""
    words = [str(word) for word in command] if isinstance(command, (list, tuple)) else str(command).split()
    while words and "=" in words[0]:  # a variable for the program
        words.pop(0)
    if not words or {"--help", "-h", "--version"} & set(words):
        return ""
    program, *arguments = os.path.basename(words[0]), *words[1:]
    if program.startswith("python") and "-m" in arguments[:2]:
        return next((name for name in MODULES if name in arguments[1:3]), "")
    return program if program in PROGRAMS else "accelerate launch" if [program, *arguments[:1]] == ["accelerate", "launch"] else ""


def _guard(owner: Any, name: str, launcher_of: Callable[..., str]) -> None:
    plain = getattr(owner, name)

    def call(*arguments: Any, **named: Any) -> Any:
        launcher = launcher_of(*arguments, **named)
        if launcher and not _has_joined_ranks():
            _refuse(launcher)
        return plain(*arguments, **named)

    vars(call)["__wrapped__"] = plain
    call.__name__, call.__qualname__, call.__module__ = plain.__name__, plain.__qualname__, getattr(owner, "__module__", None) or owner.__name__
    setattr(owner, name, call)


def _has_joined_ranks() -> bool:
    return bool(getattr(sys.modules.get("torch.distributed"), "is_initialized", bool)())


def _refuse(launcher: str) -> NoReturn:
    """A shell above this process must not continue with its next line, and exit with 0."""
    line = (
        f"{REFUSAL} ({launcher}), so the job would run several times; put muster run directly before the launcher's line,"
        " or start the program that calls it with PATH=$(muster shims):$PATH and without muster run"
    )
    os.write(2, f"muster: {line}\n".encode())
    try:
        with open(os.environ["TORCHELASTIC_ERROR_FILE"], "w", encoding="utf-8") as file:
            file.write(f'{{"message": "{line}"}}')
        if os.getsid(0) != os.getpid():
            os.kill(os.getsid(0), SIGKILL)
    finally:
        os._exit(USAGE)
