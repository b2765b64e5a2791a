"""Reports loss spikes without acting on them. One rank judges its own loss, so no collective is needed."""

from __future__ import annotations

import contextlib
import math
import pickle

from .._agent.connection import Connection
from .spike_detector import Spike, SpikeDetector

SAVE_STEPS = 16


def report(agent: Connection, generation: int | None, kind: str, step: int, spike: Spike, remark: str = "", **evidence: str) -> None:
    """Sends the anomaly of a step, counted from 1, whose loss spikes."""
    figures = {name: f"{getattr(spike, name):.4g}" for name in ("loss", "level", "limit")}
    text = f"the loss spikes at step {step}: it is {figures['loss']} after about {figures['level']}{remark}"
    found = {**figures, **evidence}
    agent.link.send("anomaly", generation=generation, step=step, kind=kind, ranks=[], soundStep=step - 1, text=text, evidence=found)


class SpikeReport:
    """Reports the first spike of each episode.

    path: a file in which the history outlives this process and its group; None keeps the history in memory
    remark: why the remedy that the user has asked for does not apply
    """

    def __init__(self, agent: Connection, generation: int | None, path: str | None = None, remark: str = "") -> None:
        self._agent, self._generation, self._path, self._remark = agent, generation, path, remark
        self._detector = SpikeDetector()
        self._judged = 0  # a recovery repeats steps, which must not be judged twice
        self._step = 0
        if path:
            with contextlib.suppress(OSError, EOFError, pickle.UnpicklingError), open(path, "rb") as file:
                self._judged, history = pickle.load(file)
                self._detector.load(history)

    def after(self, step: int, loss: float, units: float = 0, share: float = 1) -> None:
        """Takes the loss of a finished step. A loss that is not finite has a report of its own."""
        if step < self._step:  # the script trains another model
            self._detector, self._judged = SpikeDetector(), 0
        self._step = step
        if step <= self._judged or not math.isfinite(loss):
            return
        self._judged = step
        spike = self._detector.judge(loss, units, share)
        if spike and spike.number == 1:
            evidence = {"committed": "true"} if self._remark else {}  # so the master does not roll back
            report(self._agent, self._generation, "loss-spike", step, spike, self._remark, **evidence)
        if spike or step % SAVE_STEPS == 0:
            self.save()

    def save(self) -> None:
        """Without room for the file, the next group's detector only starts with an empty history."""
        if self._path:
            with contextlib.suppress(OSError), open(self._path, "wb") as file:
                pickle.dump((self._judged, self._detector.state()), file)
