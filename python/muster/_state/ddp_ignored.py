"""The parameters that a script tells DDP to ignore. Each rank trains its own, such as its share of a classifier's classes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import torch

NAMES_MAX = 3


def names(model: Any) -> set[str]:
    """Returns the names of the parameters and buffers that DDP is told to ignore."""
    return set(vars(model).get("_ddp_params_and_buffers_to_ignore", getattr(type(model), "_ddp_params_and_buffers_to_ignore", ())))


def trained(model: Any) -> dict[str, torch.nn.Parameter]:
    """Scripts also name constants, only to spare DDP their broadcast."""
    ignored = names(model)
    return {name: each for name, each in model.named_parameters() if name in ignored and each.requires_grad} if ignored else {}


def described(found: Iterable[str]) -> str:
    """A phrase that follows "because"."""
    listed = [f"`{name}`" for name in found]
    more = f" and {len(listed) - NAMES_MAX} more" if len(listed) > NAMES_MAX else ""
    return f"each rank trains its own {', '.join(listed[:NAMES_MAX])}{more}, which DDP ignores"


class IgnoredState:
    """What a rank other than 0 needs beside the framework's checkpoint, which has the values of rank 0.

    Where one trained parameter is ignored, that is all of them, with their optimizer state: a rank that clips by the norm of its
    own gradients also makes its own update of the shared parameters.

    model: None unless DDP trains it
    """

    def __init__(self, model: Any, optimizers: Iterable[Any]) -> None:
        self._optimizers = list(optimizers)
        self._tensors: dict[str, torch.Tensor] = {}
        ignored = names(model) if model is not None and _rank() else set()
        if ignored:
            self._tensors.update({name: each for name, each in model.named_buffers() if name in ignored})
        if ignored and trained(model):
            self._tensors.update({name: each for name, each in model.named_parameters() if each.requires_grad})

    def state_dict(self) -> dict[str, Any]:
        return {name: (each.detach(), [dict(of.state.get(each, {})) for of in self._optimizers]) for name, each in self._tensors.items()}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        for name in state.keys() & self._tensors.keys():
            tensor, (value, entries) = self._tensors[name], state[name]
            tensor.detach().copy_(value)
            for optimizer, entry in zip(self._optimizers, entries):
                optimizer.state.pop(tensor, None)
                optimizer.state.update({tensor: entry} if entry else {})


def keep_own(model: torch.nn.Module, weights: dict[str, Any]) -> None:
    """Before the model loads these weights of rank 0, whose shapes may differ."""
    ignored = names(model) & weights.keys()
    if ignored and _rank():
        weights.update({name: each for name, each in model.state_dict().items() if name in ignored})


def _rank() -> int:
    return int(torch.distributed.get_rank()) if torch.distributed.is_initialized() else 0
