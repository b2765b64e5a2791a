"""Lets a script that runs under `--elastic` without an adapter be a rank of an unmanaged command in its own eyes, so that
`muster.step` and the hooks of `muster._recovery` show its progress, stop it at a saved step and set torn checkpoints aside."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from typing import Any

from .._agent import script, signals
from .._before_script import muster_hooks
from .._recovery import stop
from .footprint import HOOKS_VARIABLE
from .worker import ScriptWorker

PRELOAD = os.path.join(os.path.dirname(os.path.dirname(__file__)), "preload")  # the folder of `sitecustomize`


class Unmanaged:
    """Takes the place of `script.Script`, and of its link, from its construction on."""

    def __init__(self, worker: ScriptWorker) -> None:
        self._worker = worker
        self._told: Callable[[str], None] | None = None
        self.link = self
        self.welcome = worker.agent.welcome
        self.checks = worker.agent.checks
        self.generation = worker.form["generation"]
        os.environ["MUSTER_GENERATION"] = str(self.generation)
        script._script = self  # type: ignore[assignment]
        worker.restart_as_whole(self._stop)
        if HOOKS_VARIABLE in os.environ and worker.host.is_followed():
            seconds, _, folder = os.environ[HOOKS_VARIABLE].partition(":")
            stop.adopt(float(seconds), folder)
            muster_hooks.begin(os.environ[HOOKS_VARIABLE], PRELOAD)

    @property
    def worker(self) -> ScriptWorker:
        return self._worker

    def send(self, kind: str, **fields: Any) -> None:
        """As `Link.send`. Such a rank is ready after its first step."""
        if kind == "ready":
            self._worker.watch_for_hangs()
            return
        self._worker.agent.link.send(kind, **fields)
        if kind == "handling":  # Muster has saved what it can, so the master need not wait for the script's end to store that
            self._worker.agent.tell_left(self.generation, -1)

    def listen(self, told: Callable[[str], None]) -> None:
        """As `Script.listen`."""
        self._told = told

    def _stop(self, halts: bool) -> None:
        """On a thread of its own. Ranks that halt agree on their last step through the store at these variables."""
        host, port = self._worker.store_endpoint
        os.environ.update(MASTER_ADDR=host, MASTER_PORT=str(port))
        number = self._worker.own_end.signal if self._worker.own_end.is_wanted() else signal.SIGTERM
        if not self._told and signals.is_handled(number):
            self.send("handling", signal=number)
        self._worker.signals.release()
        os.kill(os.getpid(), number)
        if self._told:
            self._told("halt" if halts else "revoke")
