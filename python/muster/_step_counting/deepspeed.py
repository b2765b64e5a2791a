"""The steps of a script's own loop over a DeepSpeed engine. ZeRO calls its optimizer several times in a step, or not at all."""

from __future__ import annotations

from types import ModuleType
from typing import Any, Callable

import torch

from .._recovery.rank import PATCHES
from .updates import StepCounter, is_counted_elsewhere

ADVICE = "the script has loaded no checkpoint; with `for batch in muster.deepspeed.steps(engine, loader)` it resumes from memory"

_counter: StepCounter | None = None
_loss: list[Any] = []  # of the newest micro-batch


def attach_engine(module: ModuleType) -> None:
    PATCHES.wrap(module.DeepSpeedEngine, "step", _counted)

    @PATCHES.around(module.DeepSpeedEngine, "backward")
    def backward(original: Callable[..., Any], engine: Any, loss: Any, *arguments: Any, **named: Any) -> Any:
        _keep(loss)
        return original(engine, loss, *arguments, **named)


def attach_pipeline(module: ModuleType) -> None:
    PATCHES.wrap(module.PipelineEngine, "train_batch", _counted)


def _keep(loss: Any) -> None:
    if torch.is_tensor(loss):
        _loss[:] = [loss.detach()]


def _counted(original: Callable[..., Any], engine: Any, *arguments: Any, **named: Any) -> Any:
    global _counter
    if is_counted_elsewhere():
        return original(engine, *arguments, **named)
    before = engine.global_steps
    _counter = _counter or StepCounter(before, ADVICE, is_common=True)
    result = original(engine, *arguments, **named)
    if engine.global_steps != before:  # else gradients accumulate
        _keep(result)
        _counter.skip_to(before)
        _counter.updated(id(engine), _loss, engine.train_batch_size())
    return result
