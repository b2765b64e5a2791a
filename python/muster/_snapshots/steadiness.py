"""Finds out which pieces of a framework's files stay as they are from a snapshot until the next update.

A file does not say what its pieces are, so each piece is watched once. Only an unchanged piece is copied during the next step.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import NamedTuple

import torch

from .._tensors import device_sums
from .._tensors.readback import Reading

SMALL_BYTES = 1 << 10  # a smaller piece is often a counter, which may change at any time


class _Watched(NamedTuple):
    piece: torch.Tensor
    address: int
    sums: torch.Tensor


class Steadiness:
    """Only the training thread uses this class."""

    def __init__(self) -> None:
        self._is_steady: dict[Hashable, bool] = {}
        self._watched: dict[Hashable, _Watched] = {}
        self._verdicts: tuple[list[Hashable], Reading] | None = None

    def steady(self) -> set[Hashable]:
        """The keys of the pieces that were seen not to change."""
        if self._verdicts:
            keys, reading = self._verdicts
            self._is_steady.update(zip(keys, reading.get().tolist()))
            self._verdicts = None
        return {key for key, is_steady in self._is_steady.items() if is_steady}

    def watch(self, pieces: Mapping[Hashable, torch.Tensor]) -> None:
        """Called at a snapshot, with its pieces on one GPU."""
        self.steady()
        self._is_steady = {key: is_steady for key, is_steady in self._is_steady.items() if key in pieces}
        new = {key: piece for key, piece in pieces.items() if key not in self._is_steady and len(piece) > SMALL_BYTES}
        self._watched = {key: _Watched(piece, piece.data_ptr(), _sums(piece)) for key, piece in new.items()}

    def compare(self) -> None:
        """Called before an update."""
        watched, self._watched = self._watched, {}
        self._is_steady.update(dict.fromkeys(watched, False))
        kept = {key: each for key, each in watched.items() if each.piece.data_ptr() == each.address}  # FSDP frees a storage by its size
        if kept:
            self._verdicts = list(kept), Reading(torch.stack([(_sums(each.piece) == each.sums).all() for each in kept.values()]))

    def forget(self) -> None:
        """No update follows, and the script may free its model."""
        self._watched = {}


def _sums(piece: torch.Tensor) -> torch.Tensor:
    return device_sums.of_all([(0, piece)])
