"""The training modes and buffers of a model's layers, which are recorded in each step and seldom change."""

from __future__ import annotations

from operator import attrgetter
from typing import Any

import torch

from .._overhead.dict_versions import DictVersions, has_version


class LayerCache:
    """Looks only at the layers whose attributes have changed, where Python can tell."""

    def __init__(self, layers: list[torch.nn.Module]) -> None:
        self.layers = layers
        self._modes = bytearray(bool(layer.training) for layer in layers)
        self._versioned = [at for at, layer in enumerate(layers) if _keeps_mode_in_dict(layer)]
        self._others = sorted(set(range(len(layers))) - set(self._versioned))
        self._attributes = DictVersions([vars(layers[at]) for at in self._versioned])
        self._buffers: list[Any] = []  # by layer; empty until they are asked for
        self._filled: list[Any] = []
        self._empty = DictVersions([])

    def modes(self) -> bytes:
        """By layer, whether it is in training mode."""
        if not self._versioned:
            return bytes(map(bool, map(attrgetter("training"), self.layers)))
        for at in [self._versioned[each] for each in self._attributes.take_changed()] + self._others:
            layer = self.layers[at]
            self._modes[at] = bool(layer.training)
            if self._buffers and layer._buffers is not self._buffers[at]:
                self._buffers = []
        return bytes(self._modes)

    def buffers(self) -> list[dict[str, Any]]:
        """Returns the buffer dict of each layer that has buffers. If the script replaces such a dict as a whole,
        that shows after `modes`."""
        if not self._versioned:
            return list(filter(None, map(attrgetter("_buffers"), self.layers)))
        if not self._buffers or self._empty.take_changed():
            self._buffers = [layer._buffers for layer in self.layers]
            self._filled = [each for each in self._buffers if each or not has_version(each)]
            self._empty = DictVersions([each for each in self._buffers if not each and has_version(each)])
        return list(filter(None, self._filled))


def trainable(parameters: list[Any]) -> bytes:
    """By parameter, whether it requires a gradient."""
    return bytes(map(attrgetter("requires_grad"), parameters))


def _keeps_mode_in_dict(layer: torch.nn.Module) -> bool:
    """A compiled or scripted module keeps it elsewhere."""
    return has_version(vars(layer)) and "training" in vars(layer) and not hasattr(type(layer), "training")
