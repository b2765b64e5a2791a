"""Optimizers of PyTorch update parts of tensors as if these were all there is. They treat each element by itself,
so the result is the same, bit for bit; but whatever PyTorch does to a tensor that is spread over a mesh it looks into
first, for each shape anew, while a rank that is new holds up all others: 90 ms for a model of two layers."""

from __future__ import annotations

import contextlib
import itertools
import sys
from collections.abc import Iterator
from typing import Any

import torch
from torch import optim

from .._tensors.parts import DTensor, like

# Each element by itself, whatever their settings; not so Adafactor, LBFGS and Muon.
BY_ELEMENT = (
    optim.Adadelta,
    optim.Adagrad,
    optim.Adam,
    optim.AdamW,
    optim.Adamax,
    optim.NAdam,
    optim.RAdam,
    optim.RMSprop,
    optim.SGD,
)


@contextlib.contextmanager
def as_whole(optimizer: torch.optim.Optimizer) -> Iterator[None]:
    """Within, the optimizer has this rank's parts in the place of its tensors. Does nothing where that could
    change the result or be seen by a hook."""
    params = list(itertools.chain.from_iterable(group["params"] for group in optimizer.param_groups))
    if not _can(optimizer, params):
        yield
        return
    own = {param: _own(param) for param in params}
    for param, part in own.items():
        part.grad = None if param.grad is None else param.grad.to_local()
    groups, state = [group["params"] for group in optimizer.param_groups], optimizer.state
    begun = {own[param]: {name: _own(value) for name, value in of.items()} for param, of in state.items()}
    optimizer.state = type(state)(state.default_factory, begun)
    for group in optimizer.param_groups:
        group["params"] = [own[param] for param in group["params"]]
    try:
        yield
    finally:
        updated, optimizer.state = optimizer.state, state
        for group, former in zip(optimizer.param_groups, groups):
            group["params"] = former
        for param in params:
            for name, value in updated.get(own[param], {}).items():
                before = begun.get(own[param], {}).get(name)
                if before is None or value is not before:
                    state[param][name] = _spread(param, value)


def zeros(tensor: torch.Tensor) -> torch.Tensor:
    """As `torch.zeros_like`."""
    part: torch.Tensor = like(tensor, torch.zeros_like(_own(tensor)))
    return part


def _can(optimizer: torch.optim.Optimizer, params: list[Any]) -> bool:
    """On a GPU PyTorch would take another way for plain tensors, which may add in another order."""
    return (
        all(isinstance(param, DTensor) for param in params)
        and is_elementwise(optimizer)
        and not any(group.get("differentiable") for group in optimizer.param_groups)
        and all(
            param.dim() > 0
            and param.device.type == "cpu"
            and (param.grad is None or getattr(param.grad, "placements", None) == param.placements)
            for param in params
        )
    )


def is_elementwise(optimizer: torch.optim.Optimizer) -> bool:
    """Whether its step treats each element by itself, and runs no hook, which may look at tensors or call a collective."""
    return type(optimizer) in BY_ELEMENT and not step_hooks(optimizer)


def step_hooks(optimizer: torch.optim.Optimizer) -> list[Any]:
    every = sys.modules["torch.optim.optimizer"]  # torch.optim has no such name
    hooks = ((optimizer, "_optimizer_step_%s_hooks"), (every, "_global_optimizer_%s_hooks"))
    return [hook for owner, name in hooks for when in ("pre", "post") for hook in getattr(owner, name % when, {}).values()]


def _own(value: Any) -> Any:
    return value.to_local().detach() if isinstance(value, DTensor) else value


def _spread(param: Any, value: Any) -> Any:
    """What is kept for each element lies as the elements do; a count of steps does not."""
    whole = torch.is_tensor(value) and value.dim() > 0
    return like(param, value) if whole else value
