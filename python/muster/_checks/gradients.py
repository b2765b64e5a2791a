"""Finds wrong gradients before they are applied. A comparison of replicas cannot: the reduction gives all ranks the same wrong sum.

Because the sum is the same, all ranks see without a collective that it is not finite or far above its history. They drop the
step, and in the next group each rank compares its own gradients with those of its first attempt. No rank calls a collective
because of a measurement of its own, so a sum that differs between the ranks cannot make their collectives mismatch.
"""

from __future__ import annotations

import dataclasses
import math
from typing import Any, NamedTuple

import torch

from .._agent.agent import Agent
from .._agent.page import Phase
from .._data.run_view import RunView
from .._groups.spread import gather
from .._private_names.torch import GRADIENT_CHECK, RECOVERY
from . import ddp
from .gradient_norms import GradientNorms, LocalNorms, total
from .gradient_verdicts import SAME_ON_CPU, SAME_ON_GPU, Attempts, Finding, History, Verdict, difference, dominates, verdict_of
from .recompute import Recomputation
from .recompute_vote import Vote

LOWEST_RANK_SECONDS = 1.0  # that the other ranks wait for rank 0's report before they send their own
LIMIT_ON_GPU = 0.99  # share of the host's limit, since the GPU rounds differently
ABORT_SECONDS = 1.0  # until an abort on another host has ended the group here


class _FirstAttempt(NamedTuple):
    """place: the step, the rank and the world size"""

    place: tuple[int, int, int]
    local: LocalNorms


class GradientCheck:
    """Checks the gradients during one entry into the training function.

    former: the check of this process's former entry

    can_replay: false if the processes would have to be replaced to enter another group
    is_recomputing: backward passes are Muster's, not the script's
    """

    def __init__(self, run: RunView, agent: Agent, former: GradientCheck | None) -> None:
        self._run, self._agent = run, agent
        checks = agent.checks if agent else {}
        self._is_on = checks.get("gradients") == "true" and GRADIENT_CHECK.works
        every = checks.get("recompute-every")
        self._recomputation = Recomputation(run, int(every)) if isinstance(every, str) and int(every) > 0 and not run.sharded else None
        self.can_replay = not run.sharded and RECOVERY.works
        self.is_recomputing = False
        self._history: History = former._history if former else History()
        self._first: _FirstAttempt | None = former._first if former else None
        self._norms: GradientNorms | None = None
        self._constructions = -1
        self._open = 0  # the step that has begun and was not judged yet
        self._measured = 0  # the step of the local norms
        self._onsets = {"gradients": 0, "loss": 0}  # counts of the onsets that this rank had to report
        self._loss_was_finite = True
        if self._is_on or self._recomputation:
            ddp.watch()

    def restored(self) -> None:
        """Called by all ranks: new processes take over the history, and learn which step is a replay."""
        if not (self._is_on or self._recomputation):
            return
        if self._run.world_size > 1:
            histories = [History(*fields) for fields in gather(dataclasses.astuple(self._history))]
            self._history = max(histories, key=lambda each: (each.changes, each.steps, each.sound_step is not None))
        step, form = self._run.step, self._run.form
        self._history.resumes(step, is_untouched=not (step and (form.get("restoreFrom") or form.get("needState"))))

    def begins(self) -> None:
        """A step begins."""
        self._open = step = self._run.step + 1
        if self._is_on and self._constructions != ddp.constructions():
            self._hook()
        if self._norms:
            self._norms.begin(step, self._history.stride)
            self._measured = step
        if self._recomputation:
            self._recomputation.begins(step, is_forced=self._history.replayed == step)

    def affordable_stride(self) -> int:
        """The steps between two measurements. Until the history knows the norms of all slices, each step is measured."""
        norms = self._norms
        return norms.affordable_stride() if norms and self._history.limit(norms.slices) < math.inf else 1

    def follow(self, stride: int) -> None:
        """Called by all ranks after the same commit, with the same stride."""
        self._history.stride = max(1, stride)

    def _hook(self) -> None:
        if self._norms:
            self._norms.close()
        self._constructions, wrappers = ddp.constructions(), ddp.wrappers()
        self._norms = None if ddp.compiles_backward(wrappers) else GradientNorms(self._run.state.trained(), wrappers)

    def communicates(self) -> bool:
        """Whether `judge` calls collectives in this step."""
        return self._history.replayed == self._open or bool(self._recomputation and self._recomputation.is_due)

    def or_suspect(self, veto: torch.Tensor) -> torch.Tensor:
        """Extends a boolean on the GPU. Unless it is true or the step `communicates`, `judge` may follow the update."""
        norms = self._norms.queued() if self._norms else []
        if not (self._norms and norms):
            return veto
        joined = norms[0] if len(norms) == 1 else torch.cat([each.to(veto.device) for each in norms])
        norm: torch.Tensor = torch.linalg.vector_norm(joined.to(veto.device), dtype=torch.float64)
        return veto | ~(norm < LIMIT_ON_GPU * self._history.limit(self._norms.slices))

    def judge(self, updates: bool) -> None:
        """Called by all ranks before the first update of a step, or at the commit of a step without an update."""
        step, self._open = self._open, 0
        if not step:
            return
        norms = self._norms
        norm = norms.end() if norms else None
        if self._recomputation:
            self._recompute(self._recomputation, step)
        if norms and self._history.replayed == step:
            self._conclude(norms, step, norm or 0.0)
        elif norms and norm is not None and updates and not (norm == math.inf and self._skips_overflows()):
            self._examine(norms, step, norm)

    def _skips_overflows(self) -> bool:
        """After an overflow under a gradient scaler, a fused, wrapped or second optimizer is still called."""
        state = self._run.state
        flags = [getattr(optimizer, "found_inf", None) for optimizer in state.optimizers]
        scalers: list[Any] = [*state.objects.values(), *(getattr(optimizer, "scaler", None) for optimizer in state.optimizers)]
        is_scaled = any(hasattr(each, "_per_optimizer_states") and each.is_enabled() for each in scalers)
        return is_scaled or any(flag is not None and bool(flag) for flag in flags)

    def reported(self, step: int, loss: float | None) -> None:
        """The loss of a committed step. Rank 0's loss reaches the master in another way."""
        if loss is None or not self._is_on or self._run.rank == 0:
            return
        was_finite, self._loss_was_finite = self._loss_was_finite, math.isfinite(loss)
        if was_finite and not self._loss_was_finite and self._history.last != math.inf and self._is_worth_reporting("loss"):
            rank = self._run.rank
            self._send("not-finite", step, [rank], step, f"rank {rank} reported a loss of {loss} in step {step}", loss=str(loss))

    def steps_end(self) -> None:
        """Training has ended, perhaps with an open step. The script may still run backward passes and updates."""
        self._open = 0
        if self._norms:
            self._norms.pause()
        if self._recomputation:
            self._recomputation.close()

    def leaves(self) -> None:
        """Keeps this rank's norms, since the group may have ended before this rank saw that the step is suspect."""
        run = self._run
        awaits_replay = self._first is not None and self._first.place == self._place(self._history.replayed)
        if self._norms and self._measured == run.step + 1 and not (awaits_replay and self._history.replayed == self._measured):
            self._first = _FirstAttempt(self._place(self._measured), self._norms.local)
        if self._norms:
            self._norms.close()
        if self._recomputation:
            self._recomputation.close()
        self._norms, self._recomputation, self._open, self._is_on = None, None, 0, False

    def awaits_replay(self) -> bool:
        """Whether a step was dropped as suspect, and has not been made again."""
        return bool(self._history.replayed)

    def _place(self, step: int) -> tuple[int, int, int]:
        return step, self._run.rank, self._run.world_size

    # ---- suspect steps

    def _examine(self, norms: GradientNorms, step: int, norm: float) -> None:
        history = self._history
        is_suspect = history.is_suspect(norm, norms.slices)
        if is_suspect and history.last is None and self._was_aborted():
            self._run.await_remedy()
        if is_suspect and self.can_replay and norms.is_averaged and history.may_replay(step, norm):
            self._replay(step, norm)
        if is_suspect and (history.last is None or (history.last < norm == math.inf)):
            self._report_own(norms, step, norm)
        history.accept(norm, is_suspect)

    def _was_aborted(self) -> bool:
        """When a rank on another host aborts NCCL, the reduction may finish here with garbage before the group's end is known."""
        run = self._run
        spans_gpu_hosts = run.device.type == "cuda" and len(run.form.get("hosts") or ()) > 1
        return spans_gpu_hosts and bool(self._agent.wait_for_end(run.generation, ABORT_SECONDS))

    def _replay(self, step: int, norm: float) -> None:
        """Raises `GroupEnded`."""
        self._history.replays(step, norm)
        self._first = None
        self._agent.page.phase(Phase.IDLE)
        if self._run.rank == 0 or not self._agent.wait_for_end(self._run.generation, LOWEST_RANK_SECONDS):
            text = f"the gradient norm of step {step} is {self._describe(norm)}"
            self._send("step-suspect", step, [], step - 1, text, **self._evidence(norm))
        self._run.await_remedy()

    def _report_own(self, norms: GradientNorms, step: int, norm: float) -> None:
        """Without a replay, the rank that is the cause reports itself."""
        rank, own = self._run.rank, total(norms.local.read())
        if dominates(own, norm, self._run.world_size) and self._is_worth_reporting("gradients") and norms.has_finite_parameters():
            text = f"the gradient norm of step {step} is {self._describe(norm)} because of rank {rank}; training continues"
            kind = "not-finite" if norm == math.inf else "gradient-spike"
            self._send(kind, step, [rank], step, text, rankNorm=_figure(own), **self._evidence(norm))

    def _is_worth_reporting(self, subject: str) -> bool:
        """True at the first, second, fourth and eighth time, and so on."""
        self._onsets[subject] = count = self._onsets[subject] + 1
        return count & (count - 1) == 0

    # ---- replays

    def _conclude(self, norms: GradientNorms, step: int, norm: float) -> None:
        history, again = self._history, norms.local.read()
        first = self._first.local.read() if self._first and self._first.place == self._place(step) else None
        tolerance = SAME_ON_GPU if any(each.is_cuda for _, each in norms.local.norms) else SAME_ON_CPU
        own = Attempts(None, total(again), None, tolerance, norm)
        if first is not None:
            own = own._replace(first=total(first), difference=difference(first, again))
        reports = [Attempts(*fields) for fields in gather(tuple(own))]
        verdict, norm = verdict_of(reports, history.first_norm), max(report.reduced for report in reports)
        if self._run.rank == 0:
            self._report(verdict, step, reports, norm)
        is_suspect, self._first = history.is_suspect(norm, norms.slices), None
        if history.concludes(verdict, is_suspect):
            self._replay(step, norm)
        history.accept(norm, is_suspect)

    def _report(self, verdict: Verdict, step: int, reports: list[Attempts], norm: float) -> None:
        first, named = self._history.first_norm, _named(verdict.ranks)
        evidence = {**self._evidence(first), "replayNorm": _figure(norm)}
        if verdict.ranks:
            report = reports[verdict.ranks[0]]
            evidence.update(rankNorm=_figure(report.first), rankReplayNorm=_figure(report.again))
        if verdict.finding is Finding.DEVICE:
            kind = "device-wrong"
            text = (
                f"{named} computed gradients of norm {evidence['rankNorm']} in step {step}, and {evidence['rankReplayNorm']} in"
                " its replay, while the other ranks repeated theirs"
            )
        elif verdict.finding is Finding.REDUCTION:
            kind = "device-wrong"
            text = f"all ranks repeated their gradients of step {step}, so the first sum was corrupted in or after the reduction"
        elif verdict.finding is Finding.SAME:
            kind = "step-confirmed"
            source = f", on {named}" if 0 < len(verdict.ranks) < len(reports) else ""
            text = f"the replay of step {step} gave the same gradients, so the data or model is the cause{source}; training continues"
        else:
            kind = "not-finite" if first == math.inf else "gradient-spike"
            text = (
                f"the gradient norm of step {step} was {self._describe(first)}, and the replay cannot be compared with it, so no rank"
                " is blamed. A replay needs the same processes, data and random numbers"
            )
        self._send(kind, step, verdict.ranks, step, text, **evidence)

    def _describe(self, norm: float) -> str:
        level = self._history.level
        return "not finite" if norm == math.inf or not level else f"{norm / level:.3g} times its recent maximum"

    def _evidence(self, norm: float) -> dict[str, str]:
        return {"norm": _figure(norm), "recentNorm": _figure(self._history.level)}

    # ---- recomputations

    def _recompute(self, recomputation: Recomputation, step: int) -> None:
        self.is_recomputing = True
        try:
            vote = recomputation.vote()
        finally:
            self.is_recomputing = False
        if vote and vote.agrees:
            self._history.sound_step = step
            self._history.changes += 1
        elif vote:
            self._report_vote(vote, step)

    def _report_vote(self, vote: Vote, step: int) -> None:
        by = f"by {vote.difference:.2g} of their size"
        text = f"{_named(vote.ranks)} computed other results than the other ranks from the same micro-batch in step {step}, {by}"
        if not vote.ranks:
            text = f"the ranks' results from the same micro-batch differ in step {step}, {by}, and it is not known which are wrong"
        if self._run.rank == 0:
            evidence = {"difference": _figure(vote.difference), "tolerance": _figure(vote.tolerance)}
            self._send("device-wrong", step, vote.ranks, self._history.sound_step or 0, text, **evidence)
        if vote.ranks:
            self._history.replayed = 0
            self._run.await_remedy()

    def _send(self, kind: str, step: int, ranks: list[int], sound_step: int, text: str, **evidence: str) -> None:
        fields = {"step": step, "kind": kind, "ranks": ranks, "soundStep": sound_step, "text": text, "evidence": evidence}
        self._agent.link.send("anomaly", generation=self._run.generation, **fields)


def _figure(number: float | None) -> str:
    return "unknown" if number is None else f"{number:.4g}"


def _named(ranks: list[int]) -> str:
    return f"rank{'s' if len(ranks) > 1 else ''} {', '.join(map(str, ranks))}"
