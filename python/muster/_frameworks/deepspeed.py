"""The loops behind `muster.deepspeed.steps`, which resume from the engine's own checkpoint."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import torch

from .._state import extra_states
from ..adapters import Obstacle
from . import zero
from .resumable import nesting, variables


def iterate(engine: Any, items: Iterable[Any], epochs: int, caller: FrameType) -> Iterator[Any] | None:
    """Returns None if the loop gets no snapshots."""
    return nesting.iterate(lambda objection: EngineLoops(engine, caller, items, objection), "muster.deepspeed.steps", items, epochs, caller)


def _numbers_of(frame: FrameType) -> dict[str, Any]:
    """Returns a function's counters and sums. A module's numbers are among the script's objects."""
    local_values = {} if variables.is_module(frame) else variables.read(frame)
    scalars = {name: each.detach() for name, each in local_values.items() if type(each) is torch.Tensor and each.dim() == 0}
    return {**scalars, **{name: each for name, each in local_values.items() if type(each) in (bool, int, float)}}


class _Counted:
    """Counts the batches that the pipeline engine takes from its own iterator."""

    def __init__(self, batches: Iterator[Any]) -> None:
        self._batches, self.count = batches, 0

    def __iter__(self) -> _Counted:
        return self

    def __next__(self) -> Any:
        self.count += 1
        return next(self._batches)


class EngineLoops(nesting.Loops):
    """caller, items: the frame and the iterable of the outermost loop
    objection: what is wrong with the script's call"""

    def __init__(self, engine: Any, caller: FrameType, items: Iterable[Any], objection: str | None) -> None:
        super().__init__(type(engine.module).__name__, engine.device, engine.global_steps, objection)
        self._engine, self._items = engine, items
        self._first_numbers = _numbers_of(caller)
        self._own_data: _Counted | None = None
        self._given_data: Any = None

    def obstacles(self) -> Iterator[Obstacle]:
        return (Obstacle(each) for each in (self._objection, zero.obstacle(self._engine.config)) if each)

    def objects(self) -> dict[str, Any]:
        names = ("training_dataloader", "optimizer", "client_optimizer", "lr_scheduler")
        return {"model": self._engine.module, "items": self._items, **{name: getattr(self._engine, name) for name in names}}

    def world_sizes(self) -> tuple[list[int], str]:
        return [self.snapshots.run.world_size], zero.SAME_RANKS

    def open(self) -> bool:
        is_open = super().open()
        if is_open and getattr(self._engine, "data_iterator", None):
            self._own_data = _Counted(self._engine.data_iterator)
            self._engine.data_iterator = self._own_data
        return is_open

    def _whole_steps(self) -> int | None:
        engine = self._engine
        data, former = getattr(engine, "data_iterator", None), self._given_data
        self._given_data = data
        if data is former and data is not self._own_data and type(data).__module__ != "builtins":
            self.snapshots.give_up("a resume could not restore the iterator that train_batch gets; pass training_data to deepspeed.initialize")
        has_gradients = not hasattr(engine, "train_batch") and engine.micro_steps % engine.gradient_accumulation_steps()
        return None if has_gradients else int(engine.global_steps)

    def _write(self, folder: Path) -> dict[str, Any]:
        with zero.saving_snapshot():
            self._engine.save_checkpoint(str(folder))
        return {"micro_steps": self._engine.micro_steps, "own_batches": self._own_data.count if self._own_data else 0}

    def _numbers(self, level: nesting.Level) -> dict[str, Any]:
        first = self._first_numbers if level.caller is self.levels[0].caller else {}
        return {name: each for name, each in _numbers_of(level.caller).items() if each is not first.get(name)}

    def _read(self, record: dict[str, Any], is_innermost: bool) -> None:
        if is_innermost:
            with extra_states.trusted():
                self._engine.load_checkpoint(str(self.snapshots.folder.path))
            self._engine.micro_steps = record["micro_steps"]
            for _ in itertools.islice(self._own_data or (), record["own_batches"]):
                pass
            for level, (*_, numbers) in zip(self.levels, record["levels"]):
                variables.assign(level.caller, numbers)
            self.begin_step()
