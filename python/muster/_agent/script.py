"""The connection of a script that is restarted as a whole: an unmanaged command of `muster run`, whose rank
the environment gives."""

from __future__ import annotations

import multiprocessing
import os
import queue
import threading
from collections.abc import Callable
from typing import Any

from ..preload import muster_ending, muster_stack
from . import signals
from .link import Link
from .page import ControlPage
from .requests import Requests

_script: Script | None = None

# In a script that `muster._launch` runs as a managed worker, the `Session` of this process.
session: Any = None


class Script:
    """This process's connection to its agent."""

    def __init__(self) -> None:
        of = os.environ
        self.link = Link(of["MUSTER_SOCKET"], of["MUSTER_WORKER"], of["MUSTER_TOKEN"])
        self.welcome = self.link.receive()
        if self.welcome is None:
            raise OSError("the agent refused this process; see agents/NODE.log in the run folder")
        self.checks: dict[str, str] = self.welcome.get("checks") or {}
        self.generation = int(of["MUSTER_GENERATION"])
        self.save_every = 0  # steps between two snapshots; 0 until the master has set them
        self.requests = Requests(self.link, ControlPage(self.welcome["controlPage"]))
        self._orders: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._is_read = False
        muster_ending.begin()
        muster_stack.begin_apart()

    def listen(self, on_command: Callable[[str], Any]) -> None:
        """From now on a thread calls `on_command` with `halt` or `revoke` when the agent has sent that command."""

        def obey() -> None:
            for kind in iter(self._orders.get, None):
                on_command(kind)

        self.read_in_background()
        threading.Thread(target=obey, daemon=True, name="muster-orders").start()

    def read_in_background(self) -> None:
        """From now on a thread reads the connection, so that `requests` get their answers."""
        if self._is_read:
            return
        self._is_read = True

        def read() -> None:
            try:
                for message in iter(self.link.receive, None):
                    if message["type"] in ("halt", "revoke"):
                        self._orders.put(message["type"])
                    elif message["type"] == "interrupt":
                        signals.pass_on(message["signal"])
                    elif message["type"] == "saveEvery":
                        self.save_every = message["steps"]
                    else:
                        self.requests.takes(message)
            except OSError:
                pass  # as if the agent had closed it
            finally:
                self._orders.put(None)
                self.requests.close()

        threading.Thread(target=read, daemon=True, name="muster-read").start()


def require_main_process(call: str) -> None:
    """A process that multiprocessing spawns (`spawn`, `forkserver`) runs the script again before it does its
    work: a call without a guard would begin the training there once more."""
    if getattr(multiprocessing.current_process(), "_inheriting", False):
        raise RuntimeError(
            f"{call} was called in a child process that imports the script, such as a "
            'DataLoader worker; put the call under: if __name__ == "__main__":'
        )


def started_by_muster() -> bool:
    return "MUSTER_GENERATION" in os.environ


def in_groups() -> bool:
    """Whether this is a managed worker, which `muster.elastic` brings into group after group."""
    return "MUSTER_SOCKET" in os.environ and not started_by_muster()


def is_worker() -> bool:
    """As `in_groups`, but not in a child process, which inherits the variables."""
    return in_groups() and os.getsid(0) == os.getpid()


def connected() -> Any:
    global _script
    _script = _script or Script()
    return _script
