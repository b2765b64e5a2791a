"""The parameters that a script tells DDP to ignore. Each rank trains its own, such as its share of a classifier's classes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import torch

NAMES_MAX = 3


def names(model: Any) -> set[str]:
    """Of parameters and buffers."""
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
    """One rank's values of them, with their optimizer state. A framework's checkpoint has only those of rank 0.

    model: None unless DDP trains it
    """

    def __init__(self, model: Any, optimizers: Iterable[Any]) -> None:
        self._optimizers = list(optimizers)
        ignored = set() if model is None else names(model)
        tensors = (*trained(model).items(), *model.named_buffers()) if ignored else ()
        self._tensors = {name: each for name, each in tensors if name in ignored}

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
    if ignored and torch.distributed.is_initialized() and torch.distributed.get_rank():
        weights.update({name: each for name, each in model.state_dict().items() if name in ignored})
