"""Reads a loop's GPU tensors, such as a sum of losses, before the backward pass. The record before the update then need not wait."""

from __future__ import annotations

from typing import Any

import torch

from ..._tensors import readback

TENSORS_MAX = 64  # reading more of them twice takes longer than a wait


class ReadAhead:
    """No version counter shows a collective or a write through `.data`. So each record queues a second reading, and the commit
    compares the two. The early one is used only if they have always been equal."""

    def __init__(self) -> None:
        self._is_reliable: bool | None = None
        self._early: tuple[list[torch.Tensor], list[Any], readback.JoinedReading] | None = None
        self._compared: tuple[readback.Contents, readback.JoinedReading] | None = None

    def begin(self, values: Any) -> None:
        """A backward pass follows."""
        if self._is_reliable is not False:
            tensors = [each for each in readback.small_on_gpu(values, TENSORS_MAX) if not each.is_inference()]
            self._early = (tensors, list(map(_stamp, tensors)), readback.JoinedReading(tensors)) if 0 < len(tensors) <= TENSORS_MAX else None

    def take(self) -> readback.Contents:
        """For the record before the update: the tensors that have not changed since `begin`."""
        if not self._early:
            return {}
        (tensors, stamps, reading), self._early = self._early, None
        contents = reading.get()
        kept = [tensor for tensor, stamp in zip(tensors, stamps) if _stamp(tensor) == stamp]
        self._compared = {id(each): contents[id(each)] for each in kept}, readback.JoinedReading(kept)
        return self._compared[0] if self._is_reliable else {}

    def was_right(self) -> bool:
        """At the commit. If not, the record has to be taken again."""
        compared, self._compared, self._early = self._compared, None, None
        if not compared:
            return True
        later = compared[1].get()
        self._is_reliable = all(later[address][1] == content for address, (_, content) in compared[0].items())
        return self._is_reliable


def _stamp(tensor: torch.Tensor) -> tuple[Any, ...]:
    return tensor._version, tensor.data_ptr(), tensor.dtype, tensor.shape, tensor.stride()
