"""What must hold on a rank before it updates and before it commits, so that the others can do without it."""

from __future__ import annotations

from typing import Any

import torch.distributed as dist
from torch.utils.hooks import unserializable_hook

from .._groups import completion
from .._groups.spread import gather
from .._groups.update_barrier import Agreement
from .._state.zero import is_zero


class UpdateGate:
    """in_parts: the ranks hold shards of one state"""

    def __init__(self, run: Any, agent: Any, saver: Any, in_parts: bool) -> None:
        self._run, self._agent, self._saver = run, agent, saver
        self._spans_hosts = bool(agent and len(run.form.get("hosts") or []) > 1)  # only an agreement tells what a silent host holds
        self._agreement = Agreement(agent, run.generation) if in_parts or self._spans_hosts else None
        self._communicates_late = False  # after a step's first update began: ZeRO's broadcast, another optimizer's gradients
        self._hooks: list[Any] = []

    def agree_on_updates(self) -> None:
        if self._agent and self._run.world_size > 1 and not self._agreement:
            self._agreement = Agreement(self._agent, self._run.generation)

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
                hook = unserializable_hook(lambda _: self._note_own(backward=True))
                self._hooks += [p.register_hook(hook) for p in trained[:1] if p.is_leaf]

    def _note_own(self, backward: bool = False) -> None:
        run = self._run
        if run.own and run._in_step and not run.gradients.is_recomputing:
            if run.script_state and (backward or self._agreement or not self._hooks):
                run.script_state.before_update()
            run.own.note(backward)

    def agree(self) -> None:
        """Returns when this rank may update."""
        run = self._run
        self._note_own()
        if self._saver:
            self._saver.before_update(run)
        if run.own:
            run.own.mirror()
        if run._in_step:
            run.skipping.before_update()
        if self._agreement:
            self._agreement.reach(run.step + 1)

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
