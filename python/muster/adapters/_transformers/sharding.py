"""Undoes `fully_shard`, so that Trainer can shard the script's model again in the next process group."""

from __future__ import annotations

import copy
from typing import Any

import torch


class Unsharded:
    """A model as it was before FSDP2. Its initial weights stay in host memory, for a recovery that finds no snapshot."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._layers = [(layer, type(layer), _copied(vars(layer))) for layer in model.modules()]
        self._parameters = [(parameter, parameter.detach().cpu()) for parameter in model.parameters()]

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


def _copied(attributes: dict[str, Any]) -> dict[str, Any]:
    """A module keeps its parameters, children and hooks in dicts."""
    return {name: copy.copy(value) if isinstance(value, (dict, set)) else value for name, value in attributes.items()}
