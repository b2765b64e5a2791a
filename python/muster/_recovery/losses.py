"""Reads the loss without making the training thread wait for a GPU."""

from __future__ import annotations

import collections
import time
from typing import Any

import torch

from .._tensors.readback import Reading

READ_SECONDS = 0.25


class LossReader:
    """A loss on the CPU is read at once. A loss on a GPU is copied in the background, and read at a later step.

    reads_each: the loss of each step is copied, and not only enough for the display
    arrived: the steps whose losses the last `read` has got from the GPU
    """

    def __init__(self) -> None:
        self.newest = float("nan")
        self.is_current = False  # `read` has returned the loss of the step that it was given
        self.reads_each = False
        self.arrived: dict[int, float] = {}
        self._due = 0.0
        self._copies: collections.deque[tuple[int, Reading]] = collections.deque()

    def read(self, step: int, parts: list[Any]) -> float | None:
        """Takes the numbers or tensors whose sum is the loss of a step. Returns a loss that has become known, if any."""
        value, self.arrived = None, {}
        self.is_current = bool(parts) and all(not torch.is_tensor(part) or part.device.type == "cpu" for part in parts)
        is_wanted = self.reads_each or (not self._copies and time.monotonic() >= self._due)
        while self._copies and self._copies[0][1].is_done():
            number, reading = self._copies.popleft()
            value = self.arrived[number] = float(reading.get())
        if self.is_current:
            value = sum(float(part.detach().float().mean() if torch.is_tensor(part) else part) for part in parts)
        elif is_wanted and parts and getattr(parts[0], "is_cuda", False) and not torch.cuda.is_current_stream_capturing():
            self._due = time.monotonic() + READ_SECONDS
            self._copies.append((step, Reading(torch.stack([part.detach().float().mean() for part in parts]).sum())))
        if value is not None:
            self.newest = value
        return value
