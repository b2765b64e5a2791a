"""Confirms on the GPU that the script's constant tensors are still constant. Reading them would make the host wait."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import torch

from .._tensors import device_sums
from .._tensors.readback import Reading
from .arrays import Array


class Constants:
    """The tensors on the current GPU that the last sweep has found unchanged."""

    def __init__(self) -> None:
        self._places: dict[str, Any] = {}  # by path
        self._sums: torch.Tensor | None = None
        self._doubt: Reading | None = None

    def note(self, nodes: Mapping[str, Any]) -> None:
        """Called after a sweep of all nodes."""
        tensors = _on_gpu(nodes)
        self._places, self._sums, self._doubt = _places(tensors), _sums(tensors), None

    def check(self, nodes: Mapping[str, Any]) -> tuple[set[str], torch.Tensor | None] | None:
        """Returns the tensors' paths, and a boolean on the GPU that is true if a tensor has changed. None: the host must read them."""
        tensors = _on_gpu(nodes)
        if _places(tensors) != self._places or (self._doubt and self._doubt.get()):
            return None
        doubt = (_sums(tensors) != self._sums).any() if tensors else None  # type: ignore[union-attr]
        self._doubt = None if doubt is None else Reading(doubt)
        return set(tensors), doubt


def _on_gpu(nodes: Mapping[str, Any]) -> dict[str, torch.Tensor]:
    tensors = {path: node.on_gpu() for path, node in nodes.items() if isinstance(node, Array)}
    return {path: each for path, each in tensors.items() if each is not None and each.numel() and each.get_device() == torch.cuda.current_device()}


def _places(tensors: Mapping[str, torch.Tensor]) -> dict[str, Any]:
    return {path: (each.shape, each.dtype) for path, each in tensors.items()}


def _sums(tensors: Mapping[str, torch.Tensor]) -> torch.Tensor | None:
    return device_sums.of_all(tensors.items()) if tensors else None
