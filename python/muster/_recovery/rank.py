"""The rank that the hooks run in, and the functions by which they report."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import sys
from pathlib import Path
from typing import Any, Callable, TypeVar

from .._patching import Patches
from .._tensors.heap import Heap
from .levels import Choice

T = TypeVar("T")

_rank: Rank | None = None
_said: set[str] = set()


class Rank:
    """A process that the agent has started for an unmanaged command. Copies the environment variables, which a script may change."""

    def __init__(self, stop_seconds: float, run_folder: str) -> None:
        self.stop_seconds = stop_seconds
        self.run_folder = Path(run_folder)
        self.process = os.getpid()
        self.heap = Heap(os.path.dirname(os.environ.get("MUSTER_SOCKET", "")) or run_folder)
        self.has_level = False  # a line has named the recovery level
        self.has_looked = False  # for torn checkpoints
        self.has_trained, self.prelude = False, contextlib.ExitStack()  # `prelude` holds the patches that end with the first training
        self.at_stop = contextlib.ExitStack()  # a stopped rank exits without `atexit`
        self.number, self.world_size = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
        self.restarted = int(os.environ["MUSTER_GENERATION"]) > 1
        size = int(os.environ["LOCAL_WORLD_SIZE"])
        first = self.number - int(os.environ["LOCAL_RANK"])
        self.neighbors = range(first, min(first + size, self.world_size))  # the ranks of this node

    @property
    def first_of_node(self) -> bool:
        return self.number == self.neighbors.start

    @functools.cached_property
    def is_requeued(self) -> bool:
        """Whether this node has joined a named run that had begun before. The answer may differ between nodes."""
        with contextlib.suppress(OSError, ValueError):
            return bool(json.loads((self.run_folder / "restart" / "named-run.json").read_bytes())["resumed"])  # of the Java class NodeFolder
        return False

    def trains(self) -> None:
        self.has_trained = True
        self.prelude.close()


def adopt(rank: Rank) -> None:
    global _rank
    _rank = rank


def hooked() -> bool:
    """Whether the hooks act in this process. They do not in its forks, such as data loader workers."""
    return _rank is not None and _rank.process == os.getpid()


PATCHES = Patches(when=hooked)  # these patches last as long as the process


def this() -> Rank:
    assert _rank is not None
    return _rank


def say(line: str) -> None:
    """Prints with one write, so that a progress bar cannot get into the line."""
    sys.stderr.write(f"muster: {line}\n")
    sys.stderr.flush()


def say_for_all(line: str) -> None:
    """Prints, on rank 0 only, a line that applies to every rank."""
    if this().number == 0:
        say(line)


def say_level(choice: Choice) -> None:
    this().has_level = True
    say_for_all(choice.line())


def tolerated(what: str) -> Callable[[Callable[..., T]], Callable[..., T | None]]:
    """Makes a failure of the decorated function cost one line, and return None. `what` follows "cannot"."""

    def decorate(function: Callable[..., T]) -> Callable[..., T | None]:
        @functools.wraps(function)
        def call(*arguments: Any, **named: Any) -> T | None:
            try:
                return function(*arguments, **named)
            except Exception as error:  # noqa: BLE001  # training does not depend on the function
                if what not in _said:
                    _said.add(what)
                    say(f"cannot {what}, and the script continues without that: {error!r}")
                return None

        return call

    return decorate
