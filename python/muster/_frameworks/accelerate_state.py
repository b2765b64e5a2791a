"""What Accelerate has cached about the process group and the objects that it prepared."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from accelerate.optimizer import AcceleratedOptimizer, patch_optimizer_step
from accelerate.state import AcceleratorState, PartialState

from .._state import scalers
from ..run import Run


def rebind(run: Run, *states: Any) -> None:
    """Gives Accelerate's shared state the rank of this group.

    states: `PartialState` objects that may have been detached from the shared state
    """
    shared: Any
    for shared in (PartialState._shared_state, AcceleratorState._shared_state, *map(vars, states)):
        if shared:
            shared.update(process_index=run.rank, local_process_index=run.local_rank, num_processes=run.world_size, device=run.device)


@contextlib.contextmanager
def on_device(run: Run) -> Iterator[None]:
    """Accelerate gives DDP the GPU whose index is the local rank, but a process keeps its GPU when its rank changes."""
    shared = AcceleratorState._shared_state
    if run.device.type == "cuda":
        shared["local_process_index"] = PartialState._shared_state["local_process_index"] = run.device.index
    try:
        yield
    finally:
        shared["local_process_index"] = PartialState._shared_state["local_process_index"] = run.local_rank


def inner(optimizer: Any) -> Any:
    """The optimizer without Accelerate's wrapper."""
    while isinstance(optimizer, AcceleratedOptimizer):
        optimizer = optimizer.optimizer
    return optimizer


def follow_step(optimizer: Any) -> None:
    """Call it after `run.restore`. With a gradient scaler, Accelerate calls the `step` that it saw in `prepare`, not Muster's."""
    if getattr(optimizer, "scaler", None) is not None:
        optimizer._optimizer_original_step_method = optimizer.optimizer.step
        optimizer._optimizer_patched_step_method = patch_optimizer_step(optimizer, optimizer.optimizer.step)


def abandon_step(optimizer: Any) -> None:
    """Forgets what an interrupted step has left in the gradient scaler, which would refuse to unscale again."""
    if getattr(optimizer, "scaler", None) is not None:
        scalers.abandon_step([optimizer.scaler])
        optimizer.optimizer.step, optimizer._accelerate_step_called = optimizer._optimizer_original_step_method, False
