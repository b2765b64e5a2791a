"""The running means and variances of batch normalization. Each rank has its own after a forward pass, and DDP gives all
ranks those of rank 0, so a new rank 0 must not take a survivor's."""

from __future__ import annotations

import itertools
from operator import attrgetter, itemgetter
from typing import Any

import torch

from .._data.batch_norms import is_norm
from .perrank import GUESSED_BYTES_MAX, Kind, Own

NAME = "muster.running_statistics"
BUFFERS = ("running_mean", "running_var")


def as_own(layers: list[torch.nn.Module]) -> dict[str, Own]:
    """The object of each rank, if these layers have such statistics and they are small enough to record in each step."""
    norms = [layer for layer in dict.fromkeys(layers) if is_norm(layer) and not isinstance(layer, torch.nn.SyncBatchNorm)]
    statistics = _Statistics([layer for layer in norms if type(layer.running_mean) is torch.Tensor])
    size = sum(tensor.numel() * tensor.element_size() for tensor in statistics.tensors())
    return {NAME: Own(statistics, Kind.BOUND, _first, True, statistics)} if 0 < size <= GUESSED_BYTES_MAX else {}


def tensors_of(layers: list[Any]) -> list[Any]:
    """The mean and the variance of each. They are read several times in a step, and `Module.__getattr__` is slow."""
    try:
        pairs = list(map(itemgetter(*BUFFERS), map(attrgetter("_buffers"), layers)))
    except (AttributeError, KeyError):
        pairs = list(map(attrgetter(*BUFFERS), layers))
    return list(itertools.chain.from_iterable(pairs))


def _first(states: list[Any]) -> Any:
    return states[0]


class _Statistics:
    """In one tensor, which leaves a GPU in one copy."""

    def __init__(self, layers: list[Any]) -> None:
        self._layers = layers

    def tensors(self) -> list[torch.Tensor]:
        return tensors_of(self._layers)

    def state_dict(self) -> torch.Tensor:
        tensors = self.tensors()
        try:
            return torch.cat(tensors)
        except RuntimeError:  # they are on several devices
            return torch.cat([tensor.to(tensors[0].device) for tensor in tensors])

    @torch.no_grad()
    def load_state_dict(self, state: torch.Tensor) -> None:
        tensors = self.tensors()
        for tensor, values in zip(tensors, state.split([len(tensor) for tensor in tensors])):
            tensor.copy_(values)
