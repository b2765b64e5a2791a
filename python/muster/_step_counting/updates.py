"""The steps of a loop that no framework reports, counted by PyTorch's hooks on all optimizers or by DeepSpeed's engine."""

from __future__ import annotations

import contextlib
import sys
import threading
import traceback
import weakref
from collections.abc import Sequence
from typing import Any, Callable

import torch

from .._recovery import levels, progress, rank, unused_state
from .._recovery.rank import PATCHES, tolerated
from .._recovery.training import TrainingNotes, how_to_resume
from .._snapshots import store
from .._snapshots.hoststates import HostStates
from . import loops, origin, wrapped

ADVICE = "the script has loaded no checkpoint; with `for batch in muster.resumable(loader)` it resumes from memory"
WRAPPED_ADVICE = "no snapshot could be used, and the script has loaded no checkpoint"
PREPARERS = ("/torch/distributed/checkpoint/", "/deepspeed/runtime/")  # they step an optimizer to make it allocate its state
FIRST_STEP_SECONDS = 2.0  # for rank 0, which may have no optimizer


class StepCounter:
    """Several optimizers or engines that update in turn make one step."""

    current: StepCounter | None = None

    def __init__(self, step: int | None, advice: str, is_common: bool) -> None:
        """step: the step after which the loop begins, if known; is_common: all ranks know that step, and not only rank 0"""
        StepCounter.current = self
        self.training = TrainingNotes("without a framework", is_counted=False)
        self.first, self._advice, self._is_common = step, advice, is_common
        self._made = 0
        self._updated: set[int] = set()
        self._has_begun = self._has_failed = False
        self._silent_steps = int(_sees_muster())  # the script's call of `muster.step` would follow the update

    @property
    def step(self) -> int:
        return (self.first or 0) + self._made

    def updated(self, key: int, loss: Sequence[Any] = (), units: float = 0) -> bool:
        """Returns whether this update makes a step."""
        is_step = not self._updated or key in self._updated
        if is_step:
            self._updated.clear()
            self._count(loss, units)
        self._updated.add(key)
        return is_step

    def follows(self, steps: wrapped.Steps) -> None:
        """A wrapped loop has made a step, which has the same number here as in the loop's snapshots."""
        self.first = steps.count - self._made - 1
        self._count(steps.loss, 0)

    def _count(self, loss: Sequence[Any], units: float) -> None:
        self._made += 1
        if self._made > self._silent_steps and not self._has_failed:
            self._has_failed = not self._report(loss, units)

    def skip_to(self, step: int) -> None:
        self._made += max(0, step - self.step)

    @tolerated("count the script's steps")
    def _report(self, loss: Sequence[Any], units: float) -> bool:
        if not self._has_begun:
            self._has_begun = True
            progress.reporter(is_inferred=True)
            self._begin()
        self.training.stepped(self.step, list(loss), units, is_inferred=True)
        return True

    def _begin(self) -> None:
        restarted = rank.this().restarted
        is_known = self.first is not None
        reached = self.training.begins(self.first if restarted else None, f"{self._advice}; {how_to_resume()}")
        if self.first is None and reached:  # a count from 0 would look like a run that gets nowhere
            self.first = reached
            rank.say_for_all(f"the script has loaded a state whose step is not known; steps are counted on from {reached}, which it had reached")
        if restarted and not self._is_common:
            self._take_from_first_rank()
        if is_known:
            self.training.starts_after(self.first or 0)

    @tolerated("agree on the step that the script resumes at")
    def _take_from_first_rank(self) -> None:
        store = progress.connect_store()
        if store:
            with contextlib.closing(store):
                if rank.this().number == 0:
                    store.set("first-step", b"%d" % (self.first or 0))
                self.first = int(store.get("first-step", FIRST_STEP_SECONDS) or self.first or 0)


def is_counted_elsewhere() -> bool:
    """Whether a framework or the script reports the steps. What was counted until then was no training."""
    if not rank.hooked():
        return True
    elsewhere = bool(TrainingNotes.current or loops.is_followed() or progress.is_reported())
    if elsewhere and StepCounter.current:
        StepCounter.current.training.reaches(0)
        StepCounter.current = None
    return elsewhere


def _sees_muster() -> bool:
    """Whether the script's code on this thread could call `muster.step`."""
    package = sys.modules["muster"]
    scopes = [frame.f_globals for frame, _ in traceback.walk_stack(sys._getframe())]
    own = [scope for scope in scopes if not str(scope.get("__name__")).startswith("muster.")]
    return any(value is package or value is package.step for scope in own for value in list(scope.values()))


class Updates:
    """Called before and after the `step` of every optimizer. Where one optimizer wraps another, only the inner call counts."""

    def __init__(self) -> None:
        self._counter: StepCounter | None = None
        self._has_begun = self._is_open = self._was_prepared = False
        self._ahead = 0  # by how much the optimizer's own count exceeds the steps
        self._optimizer: Callable[[], Any] = lambda: None  # the optimizer that has made the newest step
        self._outer = self._optimizer  # the outermost optimizer of the open calls, whose weights a restart samples

    @tolerated("count the script's steps")
    def __call__(self, optimizer: Any, is_after: bool) -> None:
        was_open, self._is_open = self._is_open, not is_after
        if not is_after:
            store.before_update()
            self._outer = self._outer if was_open else weakref.ref(optimizer)
            if self._has_begun or StepCounter.current or is_counted_elsewhere():
                return
            if _prepares():
                self._was_prepared = True
            else:
                self._has_begun = True
                self._begin(optimizer)
            return
        if was_open and wrapped.current:
            if not _is_capturing() and wrapped.current.updated(optimizer):
                self._report_wrapped(wrapped.current)
        elif was_open and self._counter and not is_counted_elsewhere() and self._counter is StepCounter.current:
            parameters = optimizer.param_groups[0]["params"]  # a new optimizer for the same model replaces the old optimizer
            if self._counter.updated(id(parameters[0] if parameters else optimizer)):
                self._optimizer = self._outer

    def _report_wrapped(self, steps: wrapped.Steps) -> None:
        if self._counter:
            self._counter.training.checks_losses(steps.is_exact)
            if not is_counted_elsewhere() and self._counter is StepCounter.current:
                self._counter.follows(steps)
            elif not loops.is_followed():
                self._counter.training.compares(steps.count, steps.loss)

    def _begin(self, optimizer: Any) -> None:
        if wrapped.current:
            self._counter = StepCounter(wrapped.current.first, WRAPPED_ADVICE, is_common=True)
            return
        count = origin.count_in(optimizer)
        self._ahead = int(self._was_prepared and count == 1)  # the update that has allocated its state
        self._counter = counter = StepCounter(count - self._ahead, ADVICE, is_common=False)
        with contextlib.suppress(AttributeError):  # before PyTorch 2.1, and in wrappers that skip the constructor of their base
            optimizer.register_load_state_dict_post_hook(self._loaded)
        if rank.this().number != 0:
            return
        origins, thread = origin.Origins(counter.training.file("origins")), threading.get_ident()
        counter.first = origins.find(optimizer, not rank.this().restarted, self._ahead)
        if counter.first == 0:
            unused_state.refuse_in_plain_loop()
        if not (rank.this().has_level or rank.this().restarted):
            rank.say_level(levels.FROM_SAVES if HostStates.in_use else levels.without_snapshots(levels.PLAIN_LOOP))
        noted = 0

        @PATCHES.around(torch, "save")
        def save(original: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
            nonlocal noted
            newest = self._optimizer()
            if newest is not None and counter is StepCounter.current and counter.step != noted and threading.get_ident() == thread:
                noted = counter.step
                origins.saved(newest, noted)
            return original(*arguments, **named)

    @tolerated("count the script's steps")
    def _loaded(self, optimizer: Any) -> None:
        """A script may warm up with a few steps before it loads its checkpoint."""
        if self._counter:
            self._counter.skip_to(origin.count_in(optimizer) - self._ahead)


def _is_capturing() -> bool:
    return bool(torch.cuda.is_initialized() and torch.cuda.is_current_stream_capturing())


def _prepares() -> bool:
    """Whether this update is no step of the training."""
    if _is_capturing():
        return True
    return any(part in frame.f_code.co_filename for frame, _ in traceback.walk_stack(sys._getframe()) for part in PREPARERS)
