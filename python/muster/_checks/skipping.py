"""Keeps steps from changing the model: a step whose loss spikes, a step with a bad batch, and the steps that a rollback leaves out.

`Samples` leaves out the batches of `Form.skipped`, so that later steps get later data. Any other loop counts its steps, epochs and
batches together, and a framework derives its schedule, its evaluations and its end from those counts. There a skipped batch keeps its
step, and all ranks drop the update, as they do for a spike.

Ranks agree by one small all-reduce before the update. It runs only if the user has asked for a remedy, or if the step is skipped.
"""

from __future__ import annotations

import functools
import os
import pickle
import traceback
from collections.abc import Callable, Iterable, Iterator
from types import GeneratorType
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .._agent.agent import Agent
from .._data.dataset import Samples
from .._data.run_view import RunView
from .._groups import completion
from .._state.plain import PlainState
from .._state.validation import StateError, warn
from . import bad_batches, spike_report
from .spike_detector import SPIKES_MAX, Spike, SpikeDetector
from .spike_report import SpikeReport

NAME = "muster.skipping"  # in the saved state
TOO_LATE = "--on-loss-spike skip needs run.report(loss) before the step of a registered optimizer"


class _Sums(NamedTuple):
    """The values that the ranks add up.

    losses: the number of ranks that know a loss, over which `loss`, `units` and `share` are summed
    bad: the number of ranks with a bad batch
    shifting: the number of ranks that use `Samples`
    """

    losses: float
    loss: float
    units: float
    share: float
    bad: float
    shifting: float


class Skipping:
    """Decides which steps are skipped during one entry into the training function.

    budget: the number of bad batches that the run may skip
    acts: a spike has a remedy
    loss_ahead: set by an adapter that reports the loss after the update; returns the loss before the update
    samples: the script's `Samples`, if it has one
    """

    def __init__(self, run: RunView, agent: Agent) -> None:
        self._run, self._agent = run, agent
        checks = agent.checks if agent else {}
        self._rule = checks.get("loss-spike")
        self.acts = self._rule in ("skip", "back", "stop")
        self.budget = int(checks["bad-batches"]) if isinstance(checks.get("bad-batches"), str) else 0
        self.loss_ahead: Callable[[], Any] = lambda: None
        self.samples: Samples | None = None
        pairs = run.form.get("skipped") or []
        self._left_out = [range(after, after + count) for after, count in zip(pairs[::2], pairs[1::2])]
        self._detector = SpikeDetector()
        self._bad_batches = 0
        self._report: SpikeReport | None = None
        self._said: set[str] = set()
        self._next_step()

    def _next_step(self) -> None:
        self._loss: float | None = None
        self._units, self._share = 0.0, 1.0
        self._error: Exception | None = None
        self._has_loss = self._agreed = self._awaits_loss = self._is_skipped = False

    def objects(self) -> dict[str, Any]:
        """For `run.restore`. The history is part of the shared state, so a recovery decides as an undisturbed run does."""
        return {NAME: PlainState(self._save, self._load) if self.acts or self.budget else None}

    def _save(self) -> bytes:
        return pickle.dumps((self._detector.state(), self._bad_batches), protocol=4)

    def _load(self, saved: bytes) -> None:
        history, self._bad_batches = pickle.loads(saved)
        self._detector.load(history)

    # ---- what a step learns before its update

    def reported(self, units: float) -> None:
        """The script has reported a loss, which is read only if a spike has a remedy."""
        self._has_loss, self._loss, self._units = True, self._run.loss if self.acts else None, float(units)

    def is_short(self, share: float) -> None:
        """The step has a batch with only this share of the usual samples."""
        self._share = share

    def stands_in(self, error: Exception) -> None:
        """The step has a substitute for a batch that could not be loaded."""
        warn(f"rank {self._run.rank} could not load a batch:\n{bad_batches.traceback_of(error)}")
        self._error = error

    def batches(self, loader: Iterable[Any]) -> Iterator[Any]:
        """As `iter(loader)`, with substitutes for bad batches."""
        batches = iter(loader)
        if not self._agent or isinstance(batches, GeneratorType) or isinstance(getattr(loader, "batch_sampler", None), Samples):
            return batches
        return self._with_stand_ins(bad_batches.StandIns(loader, self.budget), batches)

    def _with_stand_ins(self, stand_ins: bad_batches.StandIns, batches: Iterator[Any]) -> Iterator[Any]:
        for batch, error in iter(lambda: stand_ins.read(batches.__next__), None):
            if error:
                self.stands_in(error)
            yield batch

    # ---- the step

    def communicates(self) -> bool:
        """Whether `before_update` calls a collective in this step."""
        return bool(self.acts or self.budget or any(self._run.step in steps for steps in self._left_out))

    def before_update(self) -> None:
        """Called by all ranks before the step's first update, or at the commit of a step without an update."""
        run = self._run
        if self._agreed or not self.communicates():
            return
        left_out = next((steps for steps in self._left_out if run.step in steps), None)
        self._agreed = True
        if self.acts and self._loss is None:
            loss = self.loss_ahead()
            self._loss = None if loss is None else float(loss)
        sums = self._add_up()
        if left_out and not sums.shifting:
            self._skip(f"the batches of steps {left_out.start + 1} to {left_out.stop}")
            self._say(f"steps {left_out.start + 1} to {left_out.stop} run without an update, so that their batches are skipped")
        elif sums.bad:
            self._skip_bad_batch()
        elif self.acts and sums.losses:
            self._judge(sums, can_drop=bool(run.state.optimizers))
        else:
            self._awaits_loss = self.acts

    def before_commit(self) -> None:
        """Called by all ranks. A loss that is reported after the update is judged here, so that a spike is never committed."""
        if self._awaits_loss:
            sums = self._add_up()
            if sums.losses:
                self._judge(sums, can_drop=False)
        if self._is_skipped:
            self._run.loss = None  # a loss that is not finite would cause another rollback

    def committed(self) -> Callable[[float], None] | None:
        """Returns the function that takes the step's loss, if this rank is to report a spike."""
        run, watch = self._run, None
        if run.rank == 0 and self._has_loss and not (self.acts or self._is_skipped):
            self._report = self._report or SpikeReport(self._agent, run.generation, os.path.join(self._agent.folder, "losses"))
            watch = functools.partial(self._report.after, run.step, units=self._units, share=self._share_of(run.step - 1))
        self._next_step()
        return watch

    def leaves(self) -> None:
        if self._report:
            self._report.save()

    def _share_of(self, step: int) -> float:
        return self.samples.fullness(step) if self.samples else self._share

    def _add_up(self) -> _Sums:
        run = self._run
        of_loss = (0, 0, 0, 0) if self._loss is None else (1, self._loss, self._units, self._share_of(run.step))
        values = [*of_loss, self._error is not None, self.samples is not None]
        if run.world_size > 1:
            sums = torch.tensor(values, dtype=torch.float64, device=run.device if dist.get_backend() == "nccl" else "cpu")
            dist.all_reduce(sums)
            values = sums.tolist()
            completion.arrived()
        return _Sums(*values)

    def _skip(self, what: str) -> None:
        if not self._run.state.optimizers:
            raise StateError(f"cannot skip {what}: the script neither uses muster.Samples nor passes an optimizer to run.restore")
        self._is_skipped = True
        self._run.state.drop_update()

    def _say(self, line: str) -> None:
        if line not in self._said:
            self._said.add(line)
            self._run.say(line)

    # ---- spikes

    def _judge(self, sums: _Sums, can_drop: bool) -> None:
        run = self._run
        spike = self._detector.judge(sums.loss / sums.losses, sums.units / sums.losses, sums.share / sums.losses)
        if self._rule == "skip" and not can_drop:
            self._say(f"{TOO_LATE}, so spikes are only reported")
        if not spike:
            return
        if self._rule != "skip":
            self._tell("loss-spike", spike)
            run.await_remedy()
        elif can_drop:
            last = f"; after {SPIKES_MAX} skipped updates this is taken as the new level" if spike.number == SPIKES_MAX else ""
            self._tell("update-skipped", spike, last)
            run.state.drop_update()
        elif spike.number == 1:
            self._tell("loss-spike", spike, f"; the update is not skipped, because {TOO_LATE}")

    def _tell(self, kind: str, spike: Spike, remark: str = "") -> None:
        run = self._run
        if run.rank == 0:
            spike_report.report(self._agent, run.generation, kind, run.step + 1, spike, remark)

    # ---- bad batches

    def _skip_bad_batch(self) -> None:
        step = self._run.step + 1
        self._bad_batches += 1
        if self._bad_batches > self.budget:
            if self._error:
                raise bad_batches.past_budget(self._error, self.budget, self._where(step)) from self._error
            self._run.await_remedy()
        self._skip(f"the bad batch of step {step}")
        if self._error:
            self._tell_bad_batch(step, self._error, inPlace="true")

    def survives(self, error: BaseException) -> bool:
        """The training function has raised. If the cause is a bad batch of `Samples`, waits for the master to end the group
        and to leave the batch out of the next group."""
        step = bad_batches.step_of(error)
        if step is None or self._agent.halts(self._run.generation):
            return False
        if not self.budget:
            warn(bad_batches.HINT)
            return False
        self._tell_bad_batch(step, error)
        traceback.clear_frames(error.__traceback__)  # the frames would keep the loader's workers alive
        return bool(self._agent.wait_for_end(self._run.generation, None))

    def _where(self, step: int) -> str:
        return f"rank {self._run.rank} cannot load its batch of step {step}"

    def _tell_bad_batch(self, step: int, error: BaseException, **evidence: str) -> None:
        run, line = self._run, bad_batches.headline(error)
        found = {"step": step, "ranks": [run.rank], "soundStep": step - 1, "evidence": {"exception": line, **evidence}}
        self._agent.link.send("anomaly", generation=run.generation, kind="batch-skipped", text=f"{self._where(step)}: {line}", **found)
