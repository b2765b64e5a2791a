"""The running means and variances of batch normalization. Each rank has its own after a forward pass, and DDP gives all
ranks those of rank 0, so a new rank 0 must not take a survivor's."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple

import torch

from .._data.batch_norms import is_batch_norm, is_norm
from .._overhead.identities import are_same
from .._tensors import readback
from .perrank import SMALL_BYTES_MAX, Kind, Own

NAME = "muster.running_statistics"
BUFFERS = ("running_mean", "running_var")
COUNT = "num_batches_tracked"


def as_own(layers: list[torch.nn.Module]) -> Own | None:
    """The object of each rank, if these layers have such statistics and they are small enough to record in each step."""
    norms = [layer for layer in dict.fromkeys(layers) if is_norm(layer) and not isinstance(layer, torch.nn.SyncBatchNorm)]
    statistics = Statistics([layer for layer in norms if type(layer.running_mean) is torch.Tensor])
    size = sum(tensor.numel() * tensor.element_size() for tensor in statistics.tensors())
    return Own(statistics, Kind.BOUND, _first, True, statistics) if 0 < size <= SMALL_BYTES_MAX else None


def _buffers_of(layers: list[Any], names: tuple[str, ...]) -> list[Any]:
    """They are read several times in a step, and `Module.__getattr__` is slow."""
    try:
        pairs = list(map(itemgetter(*names), map(attrgetter("_buffers"), layers)))
    except (AttributeError, KeyError):
        pairs = list(map(attrgetter(*names), layers))
    return list(itertools.chain.from_iterable(pairs))


def _versions(tensors: list[torch.Tensor]) -> list[int]:
    return list(map(attrgetter("_version"), tensors))


def _first(states: list[Any]) -> Any:
    return states[0]


class _Reading(NamedTuple):
    """joined: the statistics, while these buffers have these versions"""

    buffers: list[torch.Tensor]
    versions: list[int]
    joined: torch.Tensor


class Statistics:
    """In one tensor, which leaves a GPU in one copy."""

    def __init__(self, layers: list[Any]) -> None:
        self._layers = layers
        self._counts_batches = bool(layers) and all(is_batch_norm(layer) and hasattr(layer, COUNT) for layer in layers)
        self._ahead: _Reading | None = None

    def tensors(self) -> list[torch.Tensor]:
        return _buffers_of(self._layers, BUFFERS)

    def includes(self, other: Statistics) -> bool:
        return set(other._layers) <= set(self._layers)

    @contextlib.contextmanager
    def kept(self) -> Iterator[None]:
        """Undoes all changes to them."""
        before = self.state_dict()
        yield
        if before is not None:
            self.load_state_dict(before)

    def read_ahead(self) -> None:
        """A backward pass follows. The records until the commit take this copy, and so need not wait for the GPU.

        A forward pass leaves the versions of the statistics as they are, but not that of the layer's count of batches."""
        self._ahead = None
        if self._counts_batches and torch.cuda.is_initialized():
            buffers = _buffers_of(self._layers, (*BUFFERS, COUNT))
            if set(map(type, buffers)) == {torch.Tensor} and buffers[0].is_cuda and not any(map(torch.Tensor.is_inference, buffers)):
                self._ahead = _Reading(buffers, _versions(buffers), readback.begin(self.state_dict()))

    def step_ends(self) -> None:
        """The record of the commit reads the GPU again, since no version shows a write through `.data`."""
        self._ahead = None

    def state_dict(self) -> Any:
        ahead = self._ahead
        if ahead and are_same(ahead.buffers, _buffers_of(self._layers, (*BUFFERS, COUNT))) and ahead.versions == _versions(ahead.buffers):
            return ahead.joined
        tensors = self.tensors()
        try:
            return torch.cat(tensors) if tensors else None
        except RuntimeError:  # they are on several devices
            return torch.cat([tensor.to(tensors[0].device) for tensor in tensors])

    @torch.no_grad()
    def load_state_dict(self, state: torch.Tensor) -> None:
        tensors = self.tensors()
        for tensor, values in zip(tensors, state.split([len(tensor) for tensor in tensors])):
            tensor.copy_(values)
