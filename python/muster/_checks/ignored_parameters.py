"""Warns if per-rank parameters are among the state that `run.restore` makes the same on all ranks."""

from __future__ import annotations

import torch

from .._data.run_view import RunView
from .._state import ddp_ignored
from .._state.rankplan import STATE_LOST


def check(run: RunView) -> None:
    """Called by all ranks before the first step of a group, since a script marks such parameters only when it wraps its model."""
    if run.world_size == 1 or run.sharded or run.begun or run.rank or run.generation is None:
        return
    modules = [each for each in (run.own.objects() if run.own else ()) if isinstance(each, torch.nn.Module)]
    own = {id(each) for module in modules for each in module.parameters()}
    ignored = [name for model in run.state.models().values() for name, each in ddp_ignored.trained(model).items() if id(each) not in own]
    if not ignored:
        return
    cause = ddp_ignored.described(ignored)
    if run.step and (run.form.get("restoreFrom") or run.form.get("needState")):
        run.doubt(STATE_LOST, f"Ranks have resumed from step {run.step} with another rank's parameters, although {cause}")
    else:
        run.say(
            f"{cause}, but run.restore gives all ranks the same; move them into a module and an optimizer of their own, and pass"
            " both as muster.PerRank"
        )
