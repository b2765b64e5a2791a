"""Makes Lightning resume with the batch and the random numbers that would have come next.

By itself it counts the batches of a resumed epoch on, but reads them from the epoch's start: it trains on the first ones
twice and never on the last ones.
"""

from __future__ import annotations

import functools
import itertools
import math
import random
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch.utils.data import BatchSampler, DataLoader, DistributedSampler, SequentialSampler

from ..._recovery import rank
from ..._recovery.rank import tolerated

KEY = "muster_random_states"  # in a checkpoint
KNOWN = (DistributedSampler, SequentialSampler)  # their order depends on the epoch alone


def count_in(checkpoint: dict[str, Any], counts_batches: bool = False) -> int:
    """counts_batches: a batch with several updates of manual optimization is one step"""
    return int(checkpoint["loops"]["fit_loop"]["epoch_loop.state_dict"]["_batches_that_stepped"] if counts_batches else checkpoint["global_step"])


def step_of(checkpoint: Any, counts_batches: bool = False) -> float:
    """Returns the step of the checkpoint at this path. One that cannot be read from here counts as newer than any snapshot."""
    if not checkpoint:
        return 0
    path = Path(checkpoint)
    files = [*path.glob("meta.pt"), *path.glob("checkpoint/*model_states.pt")] if path.is_dir() else [path]
    try:
        return count_in(torch.load(files[0], map_location="cpu", mmap=True, weights_only=not path.is_dir()), counts_batches)
    except Exception:  # noqa: BLE001 - Lightning reports it
        return math.inf


def gather_random_states() -> list[Any]:
    """A collective. The states are tensors and plain values, which load with `weights_only`."""
    state: dict[str, Any] = {"torch": torch.get_rng_state(), "python": random.getstate()}
    if torch.cuda.is_initialized():
        state["cuda"] = torch.cuda.get_rng_state()
    if "numpy" in sys.modules:
        name, words, *rest = sys.modules["numpy"].random.get_state()
        state["numpy"] = (name, words.tolist(), *rest)
    if not (dist.is_available() and dist.is_initialized()):
        return [state]
    states = [None] * dist.get_world_size()
    dist.all_gather_object(states, state)
    return states


def _restore(state: dict[str, Any]) -> None:
    torch.set_rng_state(state["torch"].cpu())
    random.setstate(state["python"])
    if "cuda" in state and torch.cuda.is_initialized():
        torch.cuda.set_rng_state(state["cuda"].cpu())
    if "numpy" in state and "numpy" in sys.modules:
        sys.modules["numpy"].random.set_state(state["numpy"])


@tolerated("resume within the epoch's data")
def mend(trainer: Any, fetcher: Any, done: int, states: list[Any] | None, skip: Callable[[int], None] | None = None) -> None:
    """Called before the first batch of a resumed fit, with the random states of its checkpoint, if Muster has saved them.

    done: the batches that the epoch has trained on
    skip: skips so many batches, if Muster feeds the loop"""
    loaders = fetcher.combined_loader.flattened
    within = 0 < done < trainer.num_training_batches and not all(hasattr(loader, "load_state_dict") for loader in loaders)
    if not states or len(states) != trainer.world_size:
        if within:
            _say_repeated(done, "the checkpoint was written without Muster or by another number of ranks")
        return
    state = states[trainer.global_rank]
    ordered = len(loaders) == 1 and _has_known_order(loaders[0])
    if ordered and done == 0:
        _restore(state)
        iter(fetcher)  # as at the start of any epoch: it draws a seed, and follows `set_epoch`
        return
    if ordered and within:
        (skip or functools.partial(_skip, loaders[0], fetcher))(done)
        rank.say_for_all(f"skipped the {done} batches that this epoch has trained on, so Lightning's warning about them does not apply")
    elif within:
        _say_repeated(done, "Muster cannot reproduce the order of this loader")
    _restore(state)


def _say_repeated(done: int, why: str) -> None:
    rank.say_for_all(
        f"Lightning reads this epoch's data from its start again, in place of the batches after the first {done}: {why};"
        " use a StatefulDataLoader, or save at the ends of epochs"
    )


def _has_known_order(loader: Any) -> bool:
    """A subclass may resume by itself, and would skip twice."""
    return type(loader) is DataLoader and type(loader.batch_sampler) is BatchSampler and type(loader.batch_sampler.sampler) in KNOWN


def _skip(loader: Any, fetcher: Any, batches: int) -> None:
    """Skips indices, so no sample is read. DataLoader refuses the usual assignment of a sampler."""
    sampler = loader.batch_sampler
    vars(loader).update(batch_sampler=_SkipOnce(sampler, batches), _iterator=None)
    try:
        iter(fetcher)
    finally:
        vars(loader).update(batch_sampler=sampler)
    fetcher.fetched = batches


class _SkipOnce:
    """Persistent workers keep their sampler for all later epochs."""

    def __init__(self, sampler: BatchSampler, batches: int) -> None:
        self._sampler, self._batches = sampler, batches

    def __iter__(self) -> Iterator[Iterable[int]]:
        batches, self._batches = self._batches, 0
        yield from itertools.islice(self._sampler, batches, None)

    def __len__(self) -> int:
        return len(self._sampler)
