"""Undoes `fully_shard`, so that Trainer can shard the script's model again in the next process group."""

from __future__ import annotations

import copy
import mmap
from typing import Any

import torch


class Unsharded:
    """A model as it was before FSDP2. Its initial weights stay in host memory until `free`, for a recovery that finds no snapshot."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._layers = [(layer, type(layer), _copied(vars(layer))) for layer in model.modules()]
        self._parameters = [(parameter, parameter.detach().cpu()) for parameter in model.parameters()]
        self.is_freed = False

    def free(self) -> None:
        """Leaves zeros that take no memory. A restore overwrites their shards."""
        if not self.is_freed:
            self.is_freed = True
            self._parameters = [(parameter, _unbacked_zeros(initial)) for parameter, initial in self._parameters]
            self.release()

    def release(self) -> None:
        """After sharding, which has moved the whole parameters to the GPU."""
        for parameter, initial in self._parameters:
            parameter.data = initial

    def put_back(self) -> None:
        """The shards stay with whoever else holds them."""
        from torch.distributed import _composable_state  # probed only if Trainer uses FSDP2

        self.release()
        for layer, kind, attributes in self._layers:
            _composable_state._module_state_mapping.pop(layer, None)
            layer.__class__ = kind
            vars(layer).clear()
            vars(layer).update(_copied(attributes))


def _unbacked_zeros(like: torch.Tensor) -> torch.Tensor:
    if not like.numel() or not like.is_contiguous() or type(like) is not torch.Tensor:
        return like
    pages = mmap.mmap(-1, like.numel() * like.element_size(), mmap.MAP_PRIVATE)
    return torch.frombuffer(pages, dtype=like.dtype).view(like.shape)


def _copied(attributes: dict[str, Any]) -> dict[str, Any]:
    """A module keeps its parameters, children and hooks in dicts."""
    return {name: copy.copy(value) if isinstance(value, (dict, set)) else value for name, value in attributes.items()}
