"""A rank's reports to its agent about its steps."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._agent.agent import Agent
from .._agent.page import Phase
from .._agent.utilization import RATE
from .._data.nonfinite_loss import LossWatch
from .._data.run_view import RunView
from .._overhead.budget import DEFAULT, budget
from .._position.redone_steps import RedoneSteps
from .._rehearsal import recorder
from .reported_loss import ReportedLoss


class Reporter:
    """Reports nothing without an agent.

    samples: the script's `Samples`, whose use is logged for each step
    """

    def __init__(self, run: RunView, agent: Agent) -> None:
        self._run, self._agent = run, agent
        budget.restart(float(dict(agent.checks).get("budget", DEFAULT)) if agent else DEFAULT, run.sharded)
        RATE.restart()
        self._losses = LossWatch()
        self._reached: set[str] = set()
        self.samples: Any = None
        self.loss = ReportedLoss()
        place = run.generation, run.rank, run.world_size
        self._redone: Any = agent and RedoneSteps(run.findings, agent.folder, place, "in place", compares=not run.form.get("skipped"))
        recorder.begin()

    def rehearses(self, saved: Callable[[], int]) -> None:
        """Describes a committed step for `muster check --rehearse`.

        saved: as for `recorder.stepped`"""
        if recorder.is_on():
            run: Any = self._run
            recorder.follow(run.script_state and run.script_state.graph)
            recorder.stepped((run.generation, run.rank, run.world_size), run.step, saved, run.state.objects)

    def leaves(self) -> None:
        self.loss.leaves()
        if self._redone:
            self._redone.close()

    def phase(self, phase: Phase) -> None:
        if self._agent:
            self._agent.page.phase(phase)

    def milestone(self, kind: str) -> None:
        """Reports each kind of milestone once."""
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
        """Until a late loss arrives, the control page shows the previous loss."""
        run, agent, is_late = self._run, self._agent, self.loss.is_late()
        step, step_ns, loss, watch = run.step, run.step_ns, self.loss.known, run.skipping.committed()
        self._redone.committed(step, None if is_late else loss)
        budget.committed()
        agent.page.overhead(*budget.spent_ns[1:])
        agent.page.applied(step, step_ns, float("nan") if loss is None else loss, units * 1e9 / step_ns)
        if self.samples:
            agent.samples.committed(run.generation, step, loss, is_late)

        def amend(late: float) -> None:
            agent.page.applied(step, step_ns, late, units * 1e9 / step_ns)
            self._redone.amend(step, late)
            if self.samples:
                agent.samples.amend(run.generation, step, late)
            self._judge_loss(step, late, watch)

        if is_late:
            self.loss.when_known(amend)
        else:
            self._judge_loss(step, loss, watch)

    def _judge_loss(self, step: int, loss: float | None, watch: Callable[[float], None] | None) -> None:
        run = self._run
        not_finite = self._losses.after(step, loss) if run.rank == 0 else None
        if not_finite:
            self._agent.link.send("lossNotFinite", generation=run.generation, **not_finite)
        run.gradients.reported(step, loss)
        if watch and loss is not None:
            watch(loss)
