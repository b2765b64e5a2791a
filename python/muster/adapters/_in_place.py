"""Follows a `Training` at the level "in place"."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

import torch

from .._objects.graph import Roots
from .._objects.script_state import ScriptState
from .._position.positions import DataPosition
from ..run import Run
from ._events import Events, models_in
from ._resuming import prefer_newer_in_place

_T = TypeVar("_T")


class InPlace(Events):
    """One instance serves all process groups of a training."""

    _run: Run

    def __init__(self, training: Any) -> None:
        self._training, self._position = training, DataPosition()
        self._script = ScriptState() if training.tracks_script else None

    def enter(self, run: Run, train: Callable[[], _T]) -> _T:
        self._run, self._training.device = run, run.device
        if self._script and not run.step:
            self._script.start_over()
        self._training.rebind(run)
        return train()

    def begin(self, step: int, total: int | None) -> int:
        run, script, objects = self._run, self._script, dict(self._training.objects())
        optimizers = [each for each in objects.values() if isinstance(each, torch.optim.Optimizer)]
        prefer_newer_in_place(run, lambda: step)
        if script:
            script.attach(run, optimizers)
        run.restore(**objects, **{"muster.position": self._position.state(run)})
        if script:
            script.watch(lambda: self._roots(objects, optimizers))
            script.revert()
            script.load()
        if not run.step:
            run.start_at(step)
        if total is not None:
            run.plan(total)
        return run.step

    def _roots(self, objects: Mapping[str, Any], optimizers: list[torch.optim.Optimizer]) -> Roots:
        models = models_in(objects)
        others = [each for name, each in objects.items() if name not in models and not isinstance(each, torch.optim.Optimizer)]
        return Roots(models, list(models.values()), optimizers, restored=[*others, self._training])

    def begin_step(self) -> None:
        self._run.begin_step()

    def commit_step(self, step: int, loss: Any, samples: float, tail: bool) -> None:
        if step != self._run.step + 1:
            raise RuntimeError(f"commit_step got step {step}, but {self._run.step} are done; continue from the result of begin")
        self._run.report(loss, samples)
        self._run.commit_step(tail)

    def begin_tail(self) -> None:
        self._run.begin_tail()
        self._run.guard_parameters()

    def is_tail_pending(self) -> bool:
        return self._run.tail_pending

    def script_saves(self) -> None:
        self._run.script_saves()

    def iterate(self, loader: Iterable[Any], epoch: int) -> Iterator[Any]:
        return self._position.iterate(loader, epoch)
