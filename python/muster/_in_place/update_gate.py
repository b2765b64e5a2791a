"""The conditions that a rank meets before it updates and before it commits, so that the other ranks can continue if it dies."""

from __future__ import annotations

from typing import Any

import torch
import torch.distributed as dist
from torch.utils.hooks import unserializable_hook

from .._agent.agent import Agent
from .._checks import ddp
from .._data.run_view import RunView
from .._groups import completion, graphs
from .._groups.ballot import Ballot, Outcome
from .._groups.reductions import highest
from .._groups.spread import gather
from .._groups.update_barrier import Agreement
from .._overhead.budget import BOOKKEEPING, charged
from .._patching.compiler import uncompiled
from .._state.fused_update import Condition
from .._state.validation import StateError
from .._state.zero import is_zero
from .read_ahead import ReadAhead


class UpdateGate:
    """in_parts: the ranks hold shards of one state

    read_ahead: an adapter that has asked to `agree_on_updates` may set this attribute, on all ranks
    """

    def __init__(self, run: RunView, agent: Agent, saver: Any, in_parts: bool) -> None:
        self._run, self._agent, self._saver = run, agent, saver
        self._spans_hosts = bool(agent and len(run.form.get("hosts") or []) > 1)  # only an agreement shows which step a silent host holds
        self._agreement = self._new_agreement() if in_parts or self._spans_hosts else None
        self._communicates_late = False  # after a step's first update began: ZeRO's broadcast, another optimizer's gradients
        self._has_agreed = False  # in this group, so NCCL has connected to all peers
        self._has_reduced = False  # in a backward pass, and not only by the script's own collectives
        self._hooks: list[Any] = []
        self.read_ahead: ReadAhead | None = None
        if agent:
            ddp.watch()

    def agree_on_updates(self) -> None:
        if self._agent and self._run.world_size > 1 and not self._agreement:
            self._agreement = self._new_agreement()

    def _new_agreement(self) -> Agreement:
        return Agreement(self._agent, self._run.generation, 0 if self._spans_hosts else self._run.world_size)

    def restored(self) -> None:
        """Called by all ranks."""
        optimizers = self._run.state.optimizers
        late = len(optimizers) > 1 or any(map(is_zero, optimizers))
        self._communicates_late = any(gather(late)) if self._spans_gpu_hosts() else late

    def watch_backward(self) -> None:
        """Without an agreement before the update, the other ranks can complete a step as soon as they have this rank's gradients."""
        run = self._run
        if run.own and run.world_size > 1 and not self._agreement:
            for optimizer in run.state.optimizers:
                trained = [p for group in optimizer.param_groups for p in group["params"] if p.requires_grad]
                hook = unserializable_hook(uncompiled(lambda _: self._in_backward()))
                self._hooks += [p.register_hook(hook) for p in trained[:1] if p.is_leaf]

    def _in_backward(self) -> None:
        """A pass that only accumulates needs no record, because the other ranks wait for a later pass."""
        accumulates = ddp.all_accumulate()
        if not (accumulates and self._has_reduced):
            self._has_reduced = not accumulates
            self._note_own(backward=True)

    @charged(BOOKKEEPING)
    def _note_own(self, backward: bool = False) -> None:
        run = self._run
        if run.own and run._in_step and not run.gradients.is_recomputing:
            if run.script_state and (backward or not run.own.has_noted_backward()):
                run.script_state.before_update()
            run.own.note(backward, self.read_ahead and self.read_ahead.contents)

    def agree(self, updates: bool, is_skippable: bool = False) -> Condition | None:
        """Called by all ranks before the first update of a step, or at the commit of a step without an update. Returns when this
        rank may update, or at once with the condition under which its GPU may.

        is_skippable: the update can be queued at once, because the GPU can skip it"""
        run = self._run
        if updates and self._agent and graphs.is_capturing():
            self._refuse_capture()
        is_shared = self._agreement is not None and dist.get_backend() == "nccl"
        veto = self._veto() if updates and (is_shared or (is_skippable and not self._agreement)) else None
        if veto is None:
            completion.arrived()
            run.gradients.judge(updates)
        self._has_agreed = True
        veto = self._note_before_update(veto)
        if self._saver:
            self._saver.before_update(run)
        if run._in_step:
            run.skipping.before_update()
        is_mirrored = not run.own or run.own.mirror()
        if veto is None and not is_shared:
            self._agree_on_host()
            return None
        if veto is None or not is_mirrored:
            veto = torch.full((), not is_mirrored, device="cuda")
        if self._agreement:
            self._agreement.votes(run.step + 1)
        ballot = Ballot(veto, is_shared)
        if is_skippable and not ballot.error:
            return Condition(ballot.has_failed(), lambda: ballot.outcome() is not Outcome.PASSED, lambda: self._conclude(ballot))
        self._conclude(ballot)
        return None

    def _refuse_capture(self) -> None:
        """Replays of that graph would update without this gate, also with the garbage of an aborted collective."""
        reason = "it captures its optimizer's update in a CUDA graph"
        if self._run.script_state and self._run.step_down:
            self._run.step_down(reason)
        raise StateError(f"the script cannot recover in place, because {reason}; call optimizer.step() outside the graph, or omit --elastic")

    def _note_before_update(self, veto: torch.Tensor | None) -> torch.Tensor | None:
        """Returns the veto, which then covers the record too."""
        try:
            veto = self.read_ahead.or_stale(veto) if self.read_ahead else veto
            self._note_own()
        finally:
            if self.read_ahead:
                self.read_ahead.close()
        return veto

    def _correct_record(self) -> None:
        """Called by all ranks after a veto."""
        own = self._run.own
        if self.read_ahead and highest([int(self.read_ahead.was_stale())])[0]:
            own.keep_mirrored()
            own.withdraw_note()
            self._note_own()
            own.mirror()

    def _veto(self) -> torch.Tensor | None:
        """A boolean on the GPU that is true if the host might refuse the update. None if the host has to decide in any case."""
        run = self._run
        is_ordinary = self._has_agreed and run._in_step and not (run.gradients.communicates() or run.skipping.communicates())
        aborted = completion.aborted_on_gpu() if is_ordinary else None
        return None if aborted is None else run.gradients.or_suspect(aborted)

    def _conclude(self, ballot: Ballot) -> None:
        """Returns if this rank is to update."""
        run, agreement, outcome = self._run, self._agreement, ballot.outcome()
        is_refused = outcome is Outcome.VETOED or (outcome is Outcome.BROKEN and ballot.has_own_veto())
        if agreement and is_refused:
            agreement.withdraws()
        if outcome is Outcome.VETOED:
            completion.arrived()
            run.gradients.judge(updates=True)
            self._correct_record()
            self._agree_on_host()
            return
        if run.own and not is_refused:
            run.own.keep_mirrored(was_aborted=outcome is Outcome.BROKEN)
        if agreement and outcome is Outcome.PASSED:
            agreement.goes_on()
        elif agreement and (is_refused or not agreement.goes_on_anyway()):
            raise ballot.error or completion.AbortedError(completion.ended() or "a rank on another host has left the group")
        completion.checked(ballot.issued)
        run.gradients.judge(updates=True)

    def _agree_on_host(self) -> None:
        if self._run.own:
            self._run.own.keep_mirrored()
        if self._agreement:
            self._agreement.reach(self._run.step + 1)

    def before_commit(self) -> None:
        if self._communicates_late:
            self.all_arrived()

    def all_arrived(self) -> None:
        """Called by all ranks."""
        completion.arrived()
        if self._spans_gpu_hosts():
            completion.confirm()

    def _spans_gpu_hosts(self) -> bool:
        return self._spans_hosts and dist.get_backend() == "nccl"

    def close(self) -> int | None:
        """Returns the newest step that other ranks may hold, if there is an agreement."""
        for hook in self._hooks:
            hook.remove()
        agreement, self._agreement = self._agreement, None
        if agreement is None:
            return None
        agreement.close()
        return agreement.asked
