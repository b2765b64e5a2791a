"""The steps of a loop that uses no framework, counted by PyTorch's hooks on all optimizers.

They are only shown. Nothing tells where such a loop evaluates or saves, so they do not turn hang detection on.
"""

from __future__ import annotations

import importlib
import time
from typing import Any

from .._agent.page import ControlPage, Phase
from .._checks.ddp import uncompiled
from . import loops, progress, rank
from .rank import tolerated
from .training import Training

ADVICE = "the script has loaded no state into its optimizer; give it the arguments with which it resumes from its checkpoint"


@tolerated("count the script's steps")
def follow(page: ControlPage, setting: str) -> None:
    """setting: as for `muster_hooks.begin`"""
    seconds, _, folder = setting.partition(":")
    if not rank.hooked():
        rank.adopt(rank.Rank(float(seconds), folder))
    Updates(page)


class Updates:
    """Several optimizers that update in turn make one step."""

    def __init__(self, page: ControlPage) -> None:
        self._page = page
        self._training: Training | None = None
        self._first: int | None = None  # the address of the optimizer that counts
        self._step, self._since_ns, self._was_empty = 0, time.monotonic_ns(), False
        hooks: Any = importlib.import_module("torch.optim.optimizer")
        if hasattr(hooks, "register_optimizer_step_pre_hook"):  # from PyTorch 2 on
            hooks.register_optimizer_step_pre_hook(uncompiled(self._before))
            hooks.register_optimizer_step_post_hook(uncompiled(self._after))

    def _is_counted_elsewhere(self) -> bool:
        return bool(Training.current or loops.is_followed() or progress.is_reported() or not rank.hooked())

    @tolerated("count the script's steps")
    def _before(self, optimizer: Any, *_: Any) -> None:
        if self._first is None and not self._is_counted_elsewhere():
            counts = [state["step"] for state in optimizer.state.values() if isinstance(state, dict) and "step" in state]
            self._first, self._step, self._was_empty = id(optimizer), int(counts[0]) if counts else 0, not optimizer.state

    @tolerated("count the script's steps")
    def _after(self, optimizer: Any, *_: Any) -> None:
        if self._is_counted_elsewhere():
            if self._training:
                self._training.reaches(0)
                self._training = None
        elif id(optimizer) == self._first:
            if self._training is None:
                self._training = Training("without a framework", is_counted=False)
                self._page.phase(Phase.COMPUTING)
                self._training.begins(0 if self._was_empty and optimizer.state else self._step or None, ADVICE)
            self._step, now_ns = self._step + 1, time.monotonic_ns()
            self._page.applied(self._step, max(1, now_ns - self._since_ns), float("nan"), 0.0)
            self._since_ns = now_ns
            self._training.reaches(self._step)
