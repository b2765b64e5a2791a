"""Lets a script that runs under `--elastic` without an adapter behave as a rank of an unmanaged command, so that
`muster.step` and the hooks of `muster._recovery` show its progress, stop it at a saved step and set torn checkpoints aside."""

from __future__ import annotations

import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .._agent import script, signals, torchrun
from .._before_script import muster_hooks, muster_resume
from .._recovery import stop
from ..preload.muster_repairs import read_rank
from .footprint import HOOKS_VARIABLE
from .host import HostNotes
from .worker import ScriptWorker

if TYPE_CHECKING:
    from ..preload.muster_spare import Spare

PRELOAD = os.path.join(os.path.dirname(os.path.dirname(__file__)), "preload")  # the folder of `sitecustomize`
PLACE = ("rank", "localRank", "worldSize", "hostOf", "device")  # the fields of a form that do not change with each group


class Successor:
    """Lets the spare of one rank import what the script imports, with the variables and the hooks of that rank."""

    def __init__(self, spare: Spare) -> None:
        self._spare, self._form = spare, json.loads(spare.form)
        self._host = HostNotes(Path(os.environ["MUSTER_SOCKET"]))
        self._is_followed = self._host.is_followed()
        if not self._host.why_as_whole():  # the script has only ended before its training
            sys.exit(0)

    def begin(self) -> None:
        """The script starts next."""
        torchrun.export(self._form)
        torchrun.export_device(self._form)
        read_rank()
        os.environ["MUSTER_GENERATION"] = str(self._form["generation"] + 1)
        if self._is_followed:
            muster_hooks.begin(os.environ[HOOKS_VARIABLE], PRELOAD, self._spare.when_rank)
        self._spare.begin(muster_resume.ARGUMENTS in os.environ)

    def objection(self, form: dict[str, Any]) -> str | None:
        """Why this process cannot be that member of a group."""
        if any(form.get(key) != self._form.get(key) for key in PLACE):
            return "it has done its imports for another rank"
        if self._is_followed != self._host.is_followed() or not self._host.why_as_whole():
            return "it has done its imports for another recovery level"
        return None


class Unmanaged:
    """Takes the place of `script.Script`, and of its link, from its construction on.

    has_hooks: a `Successor` has set the import hooks"""

    def __init__(self, worker: ScriptWorker, has_hooks: bool) -> None:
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
            if not has_hooks:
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
        if kind == "handling":  # Muster has saved what it can, so the master need not wait for the script's end to store that state
            self._worker.agent.tell_left(self.generation, -1)

    def listen(self, told: Callable[[str], None]) -> None:
        """As `Script.listen`."""
        self._told = told

    def _stop(self, halts: bool) -> None:
        """Runs on a thread of its own. Ranks that halt agree on their last step through the store at these variables."""
        host, port = self._worker.store_endpoint
        os.environ.update(MASTER_ADDR=host, MASTER_PORT=str(port))
        number = self._worker.own_end.signal if self._worker.own_end.is_wanted() else signal.SIGTERM
        if not self._told and signals.is_handled(number):
            self.send("handling", signal=number)
        self._worker.signals.release()
        os.kill(os.getpid(), number)
        if self._told:
            self._told("halt" if halts else "revoke")
