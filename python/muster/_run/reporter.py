"""What a rank tells its agent about its steps."""

from __future__ import annotations

from typing import Any

from .._agent.page import Phase
from .._data.nonfinite_loss import LossWatch


class Reporter:
    """Without an agent it tells nothing.

    samples: whose use is written down for each step
    """

    def __init__(self, run: Any, agent: Any) -> None:
        self._run, self._agent = run, agent
        self._losses = LossWatch()
        self._reached: set[str] = set()
        self.samples: Any = None

    def phase(self, phase: Phase) -> None:
        if self._agent:
            self._agent.page.phase(phase)

    def milestone(self, kind: str) -> None:
        """Once for each kind."""
        if self._agent and kind not in self._reached:
            self._agent.link.send(kind, generation=self._run.generation, step=self._run.step)
        self._reached.add(kind)

    def begins(self) -> None:
        run, agent = self._run, self._agent
        if self.samples:
            agent.samples.delivered(run.form, run.step, self.samples)
        agent.page.begins(run.step + 1)
        agent.page.phase(Phase.COMPUTING)

    def committed(self, units: float) -> None:
        run, agent = self._run, self._agent
        agent.page.applied(run.step, run.step_ns, float("nan") if run.loss is None else run.loss, units * 1e9 / run.step_ns)
        if self.samples:
            agent.samples.committed(run.generation, run.step, run.loss)
        told = self._losses.after(run.step, run.loss) if run.rank == 0 else None
        if told:
            agent.link.send("lossNotFinite", generation=run.generation, **told)
