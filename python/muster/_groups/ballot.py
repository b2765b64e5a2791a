"""Lets the GPU decide whether a step may update, so that the host can queue the update before it knows."""

from __future__ import annotations

import enum

import torch
import torch.distributed as dist

from .._tensors.readback import Reading
from . import completion


class Outcome(enum.Enum):
    """The result of a ballot."""

    PASSED = enum.auto()  # all that came through NCCL before it is valid, and no rank has vetoed
    VETOED = enum.auto()  # no rank updates on it
    BROKEN = enum.auto()  # its sum was aborted here, and may have passed on other ranks


class Ballot:
    """Queued on the current stream. In a shared one each rank adds a token and its veto, so an aborted sum is told from a complete one.

    veto: a boolean on the GPU. It must include the abort flag, unless `completion.arrived` has returned
    is_shared: all ranks vote, through the default group

    error: why the ballot is broken, if it is
    """

    def __init__(self, veto: torch.Tensor, is_shared: bool) -> None:
        self._own = Reading(veto)
        self._total, self._unanimous, self._voters = veto, 0, 1
        self._result: Reading | None = self._own
        self.error: RuntimeError | None = None
        if is_shared:
            token, self._voters = completion.next_token(), dist.get_world_size()
            self._total, self._unanimous = veto + token, token * self._voters
            try:
                dist.all_reduce(self._total)
                self._result = Reading(self._total)
            except RuntimeError as error:
                self._result, self.error = None, error
        self.issued = completion.issued()

    def has_failed(self) -> torch.Tensor:
        """On the GPU, as a fused optimizer takes it: 0 if the ballot has passed, otherwise 1."""
        return (self._total != self._unanimous).float()

    def outcome(self) -> Outcome:
        """Waits for the ballot, but not for the work that was queued after it."""
        vetoes = int(self._result.get()) - self._unanimous if self._result else -1
        return Outcome.PASSED if not vetoes else Outcome.VETOED if 0 < vetoes <= self._voters else Outcome.BROKEN

    def has_own_veto(self) -> bool:
        return bool(self._own.get())
