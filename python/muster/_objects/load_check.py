"""Test-loads the objects of a snapshot, so that the user learns of an object that cannot be loaded before a recovery needs it.

A load runs the script's code, which may draw random numbers or open files. A test load therefore runs in a fork that cannot write.
"""

from __future__ import annotations

import contextlib
import gc
import json
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NoReturn

import torch

from .._patching import LASTING

SECONDS = 60
ADVICE = "Make its class unpickle, or pass the object to muster.stateless if training does not depend on it"
# The objects of these packages are known to load. Protocol 2 spells two of the names with underscores around them.
KNOWN = (
    *("builtins", "builtin", "codecs", "argparse", "collections", "copyreg", "datetime", "itertools", "pathlib", "random", "types"),
    *("muster", "numpy", "torch", "accelerate", "deepspeed", "lightning", "pytorch_lightning", "megatron", "transformers"),
)
EFFECTS = (
    *("os.remove", "os.rename", "os.mkdir", "os.rmdir", "os.truncate", "os.link", "os.symlink", "os.system", "os.exec", "os.fork"),
    *("os.posix_spawn", "os.kill", "shutil.", "subprocess.", "socket.connect", "socket.send", "sqlite3.connect"),
)


class _Effect(BaseException):
    """The load would have an effect outside its process, so a test load cannot judge it."""


class LoadCheck:
    """say: shows a line, from any thread

    unloadable: names the first value that has failed to load; empty if none has
    """

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say, self.unloadable = say, ""
        self._tried: set[tuple[str, str]] = set()
        self._waiting: list[threading.Thread] = []

    def begin(self, classes: Iterable[tuple[str, str]], loads: Callable[[], Mapping[str, Callable[[], object]]]) -> None:
        """Does nothing unless one of the classes is new.

        classes: the classes of the saved objects, each by its module and its name
        loads: returns each load under the name by which the user knows the value"""
        new = {each for each in classes if each[0].partition(".")[0].strip("_") not in KNOWN} - self._tried
        self._tried |= new
        if not new:
            return
        reading, writing = os.pipe()
        with contextlib.suppress(OSError):  # there is no memory for a fork
            child = os.fork()
            if not child:
                _try_each(loads, writing)
            thread = threading.Thread(target=self._report, args=(child, os.dup(reading)), daemon=True, name="muster-load-check")
            self._waiting.append(thread)
            thread.start()
        os.close(reading)
        os.close(writing)

    def _report(self, child: int, reading: int) -> None:
        with open(reading, encoding="utf-8", errors="replace") as lines:
            for line in iter(lines.readline, "\n"):  # a loader's worker may have inherited the other end
                if not line:
                    break
                name, problem = json.loads(line)
                self.unloadable = self.unloadable or name
                with contextlib.suppress(OSError):
                    self._say(f"a resume would fail, because {name} cannot be loaded: {problem}. Training and snapshots continue. {ADVICE}")
        with contextlib.suppress(ChildProcessError):
            os.waitpid(child, 0)

    def wait(self) -> None:
        """Returns when all findings are shown."""
        while self._waiting:
            self._waiting.pop().join(SECONDS)


def _try_each(loads: Callable[[], Mapping[str, Callable[[], object]]], pipe: int) -> NoReturn:
    try:
        _isolate(pipe)
        for name, load in loads().items():
            problem = _problem_of(load)
            if problem:
                os.write(pipe, json.dumps([name, problem]).encode() + b"\n")
        os.write(pipe, b"\n")
    finally:
        os._exit(0)


def _isolate(pipe: int) -> None:
    """The fork shares its files and connections with the rank."""
    gc.disable()
    for number in (signal.SIGALRM, signal.SIGTERM):
        signal.signal(number, signal.SIG_DFL)
    signal.alarm(SECONDS)
    nothing = os.open(os.devnull, os.O_RDWR)
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - {pipe, nothing}:
        os.dup2(nothing, descriptor)
    torch.set_num_threads(1)
    LASTING.set(torch.cuda, "is_available", bool)
    sys.dont_write_bytecode = True
    sys.addaudithook(_refuse_effects)


def _refuse_effects(event: str, arguments: tuple[Any, ...]) -> None:
    if event.startswith(EFFECTS) or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
        raise _Effect


def _problem_of(load: Callable[[], object]) -> str:
    """A fork cannot use a GPU, which says nothing about the object."""
    try:
        load()
    except _Effect:
        return ""
    except Exception as error:  # noqa: BLE001 - the script's `__setstate__` may raise anything
        text = " ".join(traceback.format_exception_only(type(error), error)[-1].split())[:200]
        place = traceback.extract_tb(error.__traceback__)[-1]
        return "" if "cuda" in text.lower() else f"{text} (at {os.path.basename(place.filename)}:{place.lineno})"
    return ""
