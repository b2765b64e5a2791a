"""Continues an epoch with another number of ranks or another batch size, so that each of its samples is used once.

`DistributedSampler` deals one order among the ranks in turn, so the used samples are a prefix of that order at any size. They need
not fill whole batches of the new size. The rest of the epoch is therefore dealt from the order without its first few samples.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from torch.utils.data import BatchSampler, DataLoader, DistributedSampler

from ..._objects.ownership import comes_from
from ..._patching import Patches
from ..._position.positions import DataPosition
from ..resharding import ReshardingError

COUNTING = (range, type(None))  # the loops whose turns are the same for any size


class Share(NamedTuple):
    """How one pass over a loader is dealt. It is stored as a tuple.

    samples: how many samples all ranks together take in one turn
    left_out: how many samples at the beginning of the order are not dealt
    """

    samples: int
    left_out: int = 0


def _within(items: Any) -> Any:
    return vars(items).get("iterable") if comes_from(type(items), "tqdm.") else items


def _sampler_of(items: Any) -> Any:
    """Returns None unless a `DistributedSampler` chooses the samples of the loop's batches."""
    loader = _within(items)
    batches: Any = loader.batch_sampler if issubclass(type(loader), DataLoader) else None
    sampler = batches.sampler if type(batches) is BatchSampler else None
    return sampler if type(sampler) is DistributedSampler else None


def _samples_in_turn(items: Any) -> int:
    """Returns 0 if the number is not known."""
    loader, sampler = _within(items), _sampler_of(items)
    if sampler is not None:
        return int(loader.batch_sampler.batch_size * sampler.num_replicas)
    return int(loader.total_batch_size) if comes_from(type(loader), "accelerate.data_loader.") else 0


class Dealing:
    """The shares of a training's loops.

    say: takes a line about the global batch"""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say, self._patches = say, Patches()
        self._shares: dict[int, Share] = {}  # by depth

    def state(self) -> dict[int, tuple[int, int]]:
        return {depth: (each.samples, each.left_out) for depth, each in self._shares.items()}

    def begins(self, depth: int, items: Any) -> None:
        """A pass begins with its first sample."""
        if self._shares.get(depth, Share(0)).left_out:
            self.close()
        self._shares[depth] = Share(_samples_in_turn(items))

    def resumes(self, depth: int, items: Any, position: DataPosition, done: int, saved: Any, is_resized: bool) -> int:
        """Called instead of `begins` for the pass of a snapshot. Returns the turns that count as done.

        done: the turns that the snapshot's ranks had done
        saved: this loop's entry in the snapshot's `state`; None in a snapshot of an earlier release"""
        samples, sampler = _samples_in_turn(items), _sampler_of(items)
        former = Share(*saved) if saved else Share(position.restored_unit() if items is _within(items) and samples else 0)
        used = former.left_out + done * former.samples
        if not (samples and former.samples) or (sampler is None and used % samples):
            if is_resized:
                self._require_counting(items, done, samples)
                position.convert(items, done)
            self._shares[depth] = Share(samples)
            return done
        turns, left_out = divmod(used, samples)
        if sampler is not None and used >= len(sampler.dataset):  # its last batch was short
            turns, left_out = len(_within(items)), 0
        if is_resized or samples != former.samples:
            position.convert(items, turns)
            change = f"stays at {samples}" if samples == former.samples else f"changes from {former.samples} to {samples}"
            self._say(f"the loader's global batch {change} samples, and the epoch continues after its first {used:,}")
        self._shares[depth] = Share(samples, left_out)
        if left_out:
            self._patches.wrap(DistributedSampler, "__iter__", lambda plain, own: _rest(plain, own, left_out) if own is sampler else plain(own))
        return turns

    def _require_counting(self, items: Any, done: int, samples: int) -> None:
        if type(_within(items)) not in COUNTING and done:
            cause = "the used samples fill no whole number of the new batches" if samples else "no DistributedSampler deals the loop's batches"
            raise ReshardingError(f"{cause}, so other ranks could not use each remaining sample of the epoch once")

    def close(self) -> None:
        self._patches.close()
        self._patches = Patches()


def _rest(plain: Callable[[Any], Iterator[int]], sampler: Any, left_out: int) -> Iterator[int]:
    """Returns this rank's share of the order without its first `left_out` samples. As under the plain sampler, the ranks repeat or
    drop the samples that do not divide among them."""
    alone, ranks = copy.copy(sampler), sampler.num_replicas
    vars(alone).update(num_replicas=1, rank=0, num_samples=len(sampler.dataset), total_size=len(sampler.dataset))
    order = list(plain(alone))[left_out:]
    order = order[: len(order) - len(order) % ranks] if sampler.drop_last else order + (order[:ranks] * ranks)[: -len(order) % ranks]
    return iter(order[sampler.rank :: ranks])
