"""Progress of a script that is restarted as a whole: told to the agent, so that the console shows it and
a rank that hangs is found. Under torchrun, or alone, nothing happens."""

from __future__ import annotations

import os
import threading
import time
from typing import Any, Optional

from ._agent import script
from ._agent.page import ControlPage, Phase
from ._agent.watch import LOOK_SECONDS, PhaseWatch
from ._data.nonfinite_loss import LossWatch

_teller = None


def step(number: int, loss: Any = None, units: float = 0, of: Optional[int] = None) -> None:
    """Report progress, for hang detection, from scripts without `muster.elastic`.

    Call it on all ranks after each step.

    Args:
        number: The finished step, counted from 1.
        loss: The loss to display.
        units: Samples in this step, over all ranks.
        of: The total number of steps.

    Note:
        It does nothing unless Muster started the script.
    """
    global _teller
    if _teller is None:
        _teller = _Teller() if script.started_by_muster() else _Nobody()
    _teller.step(number, loss, units, of)


class _Nobody:
    def step(self, number, loss, units, of):
        pass


class _Teller:
    def __init__(self):
        self._agent = agent = script.connected()
        self._of = None
        self._losses = LossWatch()
        self._first = os.environ["RANK"] == "0"
        self._page = ControlPage(agent.welcome["controlPage"])
        self._page.entered(agent.generation, 0)
        self._page.phase(Phase.COMPUTING)
        agent.link.send("ready", unit="samples")
        self._since_ns = time.monotonic_ns()
        self._phases = PhaseWatch(self._page, threading.get_ident(), threading.get_native_id())
        threading.Thread(target=self._watch, daemon=True, name="muster-watch").start()

    def _watch(self):
        while True:
            self._phases.look()
            time.sleep(LOOK_SECONDS)

    def step(self, number, loss, units, of):
        if of not in (None, self._of):
            self._of = of
            self._agent.link.send("planned", steps=of)
        now_ns = time.monotonic_ns()
        duration_ns = max(1, now_ns - self._since_ns)
        self._since_ns = now_ns
        shown = float("nan") if loss is None else float(loss)
        told = self._losses.after(number, loss if loss is None else float(loss)) if self._first else None
        if told:
            self._agent.link.send("lossNotFinite", generation=self._agent.generation, **told)
        self._page.begins(number + 1)
        self._page.applied(number, duration_ns, shown, units * 1e9 / duration_ns)
