"""The progress of a script that runs under `--elastic` and is restarted as a whole all the same."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import Any

from .._agent.page import Phase
from .._data.nonfinite_loss import LossWatch
from .worker import ScriptWorker


class Progress:
    """Takes the calls of `muster.step`.

    counts: called at each step; whether the script's own steps count"""

    def __init__(self, worker: ScriptWorker, counts: Callable[[], bool]) -> None:
        self._worker = worker
        self._counts = counts
        self._losses = LossWatch()
        self._planned: int | None = None
        self._since_ns = time.monotonic_ns()
        self._step = 0
        self._loss: float | None = None

    def step(self, number: int, loss: Any, units: float, of: int | None) -> None:
        """As `muster.step`."""
        if not self._counts():
            return
        worker, now_ns = self._worker, time.monotonic_ns()
        if of not in (None, self._planned):
            self._planned = of
            worker.agent.link.send("planned", steps=of)
        duration_ns, self._since_ns = max(1, now_ns - self._since_ns), now_ns
        self._step, self._loss = number, None if loss is None else float(loss)
        not_finite = self._losses.after(number, self._loss) if worker.form["rank"] == 0 else None
        if not_finite:
            worker.tell("lossNotFinite", **not_finite)
        worker.watch_for_hangs()
        page = worker.agent.page
        page.phase(Phase.FINISHED if number == self._planned else Phase.COMPUTING)
        page.begins(number + 1)
        page.applied(number, duration_ns, math.nan if self._loss is None else self._loss, units * 1e9 / duration_ns)

    def result(self) -> dict[str, Any]:
        """The fields of the message `finished`."""
        loss = self._loss if self._loss is not None and math.isfinite(self._loss) else None
        return {"generation": self._worker.form["generation"], "step": self._step, "loss": loss, "parametersDigest": "", "report": []}
