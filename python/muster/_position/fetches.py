"""The batch that the training thread has fetched last, from whichever loader."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, NamedTuple

import torch
from torch.utils.data import dataloader

from .._data.dataset import Samples
from .._patching import LASTING
from .._private_names.torch import REDONE_BATCHES
from .marks import Marks, mark_of_indices, marks_of


class Fetch(NamedTuple):
    """number: of the batch within its pass, from 1
    size: the samples of a batch; 0 if the loader does not say
    indices: the mark of what the sampler has yielded last, which is ahead by as many batches as the workers prefetch; 0 for a stream
    """

    number: int = 0
    size: int = 0
    indices: int = 0
    fields: Marks = ()


class Fetches:
    """Tracks the batches that this process fetches.

    is_followed: a `DataPosition` reports the batches, since it also reads some that no step gets
    is_verified: the samples are known to be those of the first time
    is_doubted: they are known to be others, and the user has been told
    """

    def __init__(self) -> None:
        self.newest = Fetch()
        self.is_followed = self.is_verified = self.is_doubted = False
        self._indices = self._thread = 0

    def watch(self) -> None:
        """Called by the training thread when a training begins or resumes."""
        if not self._thread and REDONE_BATCHES.works:
            LASTING.wrap(dataloader._BaseDataLoaderIter, "_next_index", self._sample)
            LASTING.wrap(dataloader._BaseDataLoaderIter, "__next__", self._load)
        self._thread = threading.get_ident()

    def forget(self) -> None:
        """A training has ended, or its group."""
        self.newest, self._indices = Fetch(), 0
        self.is_followed = self.is_verified = self.is_doubted = False

    def discard(self) -> None:
        """The newest batch says nothing about the next step."""
        self.newest = Fetch()

    def delivered(self, number: int, size: int, fields: Marks) -> None:
        self.newest = Fetch(number, size, self._indices, fields)

    def _is_training(self) -> bool:
        """A thread that prefetches is ahead by chance."""
        return threading.get_ident() == self._thread and torch.is_grad_enabled()

    def _sample(self, plain: Callable[[Any], Any], batches: Any) -> Any:
        indices = plain(batches)
        if self._is_training():
            self._indices = mark_of_indices(indices)
        return indices

    def _load(self, plain: Callable[[Any], Any], batches: Any) -> Any:
        batch = plain(batches)
        if not self.is_followed and self._is_training():
            sampler = batches._index_sampler
            self.is_verified = self.is_verified or isinstance(sampler, Samples)
            size = getattr(sampler, "__dict__", {}).get("batch_size")
            self.delivered(batches._num_yielded, size if type(size) is int else 0, marks_of(batch))
        return batch


fetches = Fetches()
