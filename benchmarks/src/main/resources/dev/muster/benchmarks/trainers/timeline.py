"""Writes the end of each step into `timeline-RANK`, with the pause before its forward pass. It times a memory copy once."""

from __future__ import annotations

import os
import time
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_pre_hook
from torch.optim.optimizer import register_optimizer_step_post_hook

BYTES_PER_PARAMETER = 12  # its weight and Adam's two moments


class Timeline:
    def __init__(self) -> None:
        self._ended_ns = self._pause_ns = 0
        self._is_between = False
        register_module_forward_pre_hook(self._forward)
        register_optimizer_step_post_hook(self._updated)

    def _forward(self, *_: Any) -> None:
        if self._is_between:
            torch.cuda.current_stream().synchronize()
            self._is_between, self._pause_ns = False, time.monotonic_ns() - self._ended_ns

    def _updated(self, optimizer: Any, *_: Any) -> None:
        if not isinstance(optimizer, torch.optim.Adam) or not self._ended_ns and not any(map(_has_gradient, optimizer.state)):
            return  # a container of optimizers, or the step with which a load creates their state
        torch.cuda.current_stream().synchronize()
        step = int(next(iter(optimizer.state.values()))["step"])
        if step == 1:
            shards = (each.to_local() if hasattr(each, "to_local") else each for each in optimizer.state)
            _time_copy(BYTES_PER_PARAMETER * sum(each.numel() for each in shards))
        self._is_between, self._ended_ns = True, time.monotonic_ns()
        _write(f"step {step} {os.getpid()} {self._ended_ns} {self._pause_ns}")


def _has_gradient(parameter: torch.Tensor) -> bool:
    gradient = parameter.grad.to_local() if hasattr(parameter.grad, "to_local") else parameter.grad  # type: ignore[union-attr]
    return gradient is not None and bool(gradient.any())


def _time_copy(size: int) -> None:
    source, target = (torch.ones(size, dtype=torch.uint8, device="cpu") for _ in range(2))
    for _ in range(5):
        torch.distributed.barrier()
        began_ns = time.monotonic_ns()
        target.copy_(source)
        _write(f"copy {size} {time.monotonic_ns() - began_ns}")


def _write(line: str) -> None:
    with open(f"timeline-{os.environ['RANK']}", "a", encoding="ascii") as file:
        file.write(line + "\n")
