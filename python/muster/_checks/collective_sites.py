"""Finds the script's own line, and the function of PyTorch that it has called, in a stack."""

from __future__ import annotations

import linecache
import os
import re
from typing import NamedTuple

from .._agent import stacks

C10D = "/torch/distributed/distributed_c10d.py"
BACKWARD = "backward"
WAIT = "wait"
BLOCKING = re.compile(r"(all_|reduce|broadcast|gather|scatter|send|recv|(monitored_)?barrier$|destroy_process_group$)")
FRAMEWORKS = ("torch", "muster", "transformers", "accelerate", "trl", "deepspeed", "lightning", "pytorch_lightning", "lightning_fabric")
STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
INSTALLED = re.compile(r"/(?:site|dist)-packages/([^/]+)")


class Frame(NamedTuple):
    """One frame of a stack. A stack lists its innermost frame first."""

    file: str
    line: int
    function: str


def stack_of(frame: stacks.Frame | None) -> list[Frame]:
    """Returns the stack of a running thread, from `frame` outwards."""
    stack = []
    while frame:
        stack.append(Frame(frame.f_code.co_filename, frame.f_lineno or 0, frame.f_code.co_name))
        frame = frame.f_back
    return stack


def function_in(stack: list[Frame]) -> str:
    """The function of PyTorch in which the stack ends, if that function can wait for other ranks; otherwise empty."""
    if not stack:
        return ""
    if "/torch/autograd/" in stack[0].file:
        return BACKWARD
    if stack[0].file.endswith(C10D):
        called = [each.function for each in stack if each.file.endswith(C10D) and BLOCKING.match(each.function)]
        return called[-1] if BLOCKING.match(stack[0].function) else ""  # other functions pickle objects, say
    return WAIT if ".wait(" in linecache.getline(stack[0].file, stack[0].line) and "/threading.py" not in stack[0].file else ""


def ends_training(stack: list[Frame]) -> bool:
    """Whether the training loop is over, and Muster calls the collectives that follow it."""
    return any(frame.function in ("end_steps", "ends") and frame.file.endswith("/muster/run.py") for frame in stack)


def site(stack: list[Frame], folders: dict[str, str]) -> str:
    """Describes the call site, such as `at train.py:31`, or `by accelerate at train.py:31` if the script has not made the call itself.

    folders: the name of each of the `FRAMEWORKS` by its folder, since a framework need not be among the installed packages"""
    owners = [(frame, _owner(frame.file, folders)) for frame in stack if not frame.file.startswith("<frozen")]
    callers = [(frame, owner) for frame, owner in owners if owner != "python"]
    scripts = [frame for frame, owner in callers if not owner] or [frame for frame, owner in callers if owner not in FRAMEWORKS]
    line = f"at {_short(scripts[0].file)}:{scripts[0].line}" if scripts else "at an unknown line"
    by = _caller(callers)
    return f"by {by} {line}" if by else line


def _caller(callers: list[tuple[Frame, str]]) -> str:
    for frame, owner in callers:
        if owner != "torch":
            return "Muster" if owner == "muster" else owner
        if "/torch/autograd/" in frame.file:
            return "the backward pass"
        if frame.file.endswith("/torch/nn/parallel/distributed.py"):
            return "DDP"
    return ""


def _owner(file: str, folders: dict[str, str]) -> str:
    """The package that a file belongs to; empty for the user's own files."""
    installed = INSTALLED.search(file)
    owner = installed.group(1) if installed else "python" if file.startswith(STANDARD_LIBRARY) else ""
    return next((name for folder, name in folders.items() if file.startswith(folder + os.sep)), owner)


def _short(file: str) -> str:
    relative = os.path.relpath(file)
    return file if relative.startswith(os.pardir) else relative
