"""Makes Lightning resume with the batch and the random numbers that would have come next.

By itself, Lightning continues the batch count of a resumed epoch, but reads from the epoch's start: it trains on the first batches
twice and never on the last ones.
"""

from __future__ import annotations

import functools
import hmac
import itertools
import math
import pickle
import random
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import torch
from torch.utils.data import BatchSampler, DataLoader, DistributedSampler, SequentialSampler

from ..._groups import signing
from ..._groups.spread import gather
from ..._patching import Patches
from ..._state import records
from ..._state.rng import bytes_of
from ...run import Run
from .batches import Batches

KEY = "muster_random_states"  # in a checkpoint
SIGNED_FOR = b"lightning-position"
KNOWN_ORDERS = (DistributedSampler, SequentialSampler)  # their order depends on the epoch alone


def count_in(checkpoint: dict[str, Any], counts_batches: bool = False) -> int:
    """counts_batches: a batch with several updates of manual optimization is one step"""
    return int(checkpoint["loops"]["fit_loop"]["epoch_loop.state_dict"]["_batches_that_stepped"] if counts_batches else checkpoint["global_step"])


def step_of(checkpoint: Any, counts_batches: bool = False) -> float:
    """Returns the step of the checkpoint at this path. A checkpoint that cannot be read from here counts as newer than any snapshot."""
    if not checkpoint:
        return 0
    path = Path(checkpoint)
    files = [*path.glob("meta.pt"), *path.glob("checkpoint/*model_states.pt")] if path.is_dir() else [path]
    try:
        return count_in(torch.load(files[0], map_location="cpu", mmap=True, weights_only=not path.is_dir()), counts_batches)
    except Exception:  # noqa: BLE001 - Lightning reports it
        return math.inf


def gather_states(batches: Batches | None) -> list[Any]:
    """A collective. Returns the random states and the position of each rank, as tensors and plain values, which load with `weights_only`.

    batches: None unless Muster feeds the loop"""
    state: dict[str, Any] = {"torch": torch.get_rng_state(), "python": random.getstate()}
    if torch.cuda.is_initialized():
        state["cuda"] = torch.cuda.get_rng_state()
    if "numpy" in sys.modules:
        name, words, *rest = sys.modules["numpy"].random.get_state()
        state["numpy"] = (name, words.tolist(), *rest)
    position = batches and batches.position()
    if position:
        pickled = records.dumps(position)
        state["position"] = torch.frombuffer(bytearray(signing.mac(SIGNED_FOR, pickled) + pickled), dtype=torch.uint8)
    return gather(state)


def _position_in(state: dict[str, Any]) -> dict[str, Any] | None:
    """A position is a pickle, and a checkpoint may come from anywhere. So only the run that has signed the position loads it."""
    signed = bytes_of(state["position"].cpu().contiguous()) if "position" in state else b""
    mac, pickled = signed[: signing.MAC_BYTES], signed[signing.MAC_BYTES :]
    return pickle.loads(pickled) if signing.key() and hmac.compare_digest(mac, signing.mac(SIGNED_FOR, pickled)) else None


def _restore(state: dict[str, Any]) -> None:
    torch.set_rng_state(state["torch"].cpu())
    random.setstate(state["python"])
    if "cuda" in state and torch.cuda.is_initialized():
        torch.cuda.set_rng_state(state["cuda"].cpu())
    if "numpy" in state and "numpy" in sys.modules:
        sys.modules["numpy"].random.set_state(state["numpy"])


def mend(trainer: Any, fetcher: Any, states: list[Any] | None, batches: Batches | None, say: Callable[[str], None]) -> None:
    """Called before the first batch of a resumed fit.

    states: the result of `gather_states`, if the checkpoint has one
    batches: None unless Muster feeds the loop
    say: prints a line once for all ranks"""
    done, loaders = trainer.fit_loop.epoch_loop.batch_progress.current.ready, fetcher.combined_loader.flattened
    within = 0 < done < trainer.num_training_batches and not all(hasattr(loader, "load_state_dict") for loader in loaders)
    if not states or len(states) != trainer.world_size:
        if within:
            say(_repeated(done, f"the checkpoint is from {len(states)} ranks" if states else "the checkpoint has no position in the data"))
        return
    state = states[trainer.global_rank]
    position = _position_in(state)
    if position and position["epoch"] < trainer.current_epoch:  # after the last batch of a stream, Lightning counts on in the next epoch
        done, within = 0, False
    is_placed = bool(batches and position and batches.return_to(position, done))
    is_exact = is_placed or (len(loaders) == 1 and _has_known_order(loaders[0]))
    if within and is_exact:
        if not is_placed:
            (batches.skip if batches else functools.partial(_skip, loaders[0], fetcher))(done)
        say(f"skipped the {done} batches that this epoch has trained on, so Lightning's warning about them does not apply")
    elif within:
        say(_repeated(done, "Muster cannot reproduce the order of this loader"))
    _restore(state)
    if is_exact and done == 0:
        iter(fetcher)  # as at the start of any epoch: it draws a seed, and follows `set_epoch`


def _repeated(done: int, why: str) -> str:
    return (
        f"Lightning reads this epoch's data from its start again, in place of the batches after the first {done}: {why};"
        " use a StatefulDataLoader, or save at the ends of epochs"
    )


class InPlace:
    """Puts the states into the checkpoints of one group that recovers in place, and resumes from the checkpoint that `fit` has loaded.
    `Events` does both for ranks that are restarted."""

    def __init__(self, trainer: Any, batches: Batches, run: Run) -> None:
        self._trainer, self._batches, self._run = trainer, batches, run
        self._is_awaited = not run.step  # a later load is one of the script's hooks
        self._to_save: list[Any] | None = None
        self._loaded: list[Any] | None = None  # empty if the checkpoint has no states

    def install(self, patches: Patches) -> None:
        patches.wrap(self._trainer, "save_checkpoint", self._gather)
        patches.wrap(self._trainer.strategy, "save_checkpoint", self._save)
        patches.wrap(self._trainer.strategy, "load_checkpoint", self._load)
        patches.wrap(self._trainer.fit_loop.epoch_loop, "on_run_start", self._begin_epoch)

    def _gather(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """The Trainer's save ends with a barrier, so all ranks get here, except after an error. Only some may reach the strategy's save."""
        self._to_save = None if sys.exc_info()[1] else gather_states(self._batches)
        return plain(*arguments, **named)

    def _save(self, plain: Callable[..., Any], checkpoint: dict[str, Any], *arguments: Any, **named: Any) -> Any:
        states, self._to_save = self._to_save, None
        if states and "lr_schedulers" in checkpoint:  # a checkpoint of the weights alone has none
            checkpoint[KEY] = states
        return plain(checkpoint, *arguments, **named)

    def _load(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        checkpoint = plain(*arguments, **named)
        if self._is_awaited:
            self._loaded = checkpoint.get(KEY, [])
        return checkpoint

    def _begin_epoch(self, plain: Callable[..., Any], data_fetcher: Any) -> None:
        plain(data_fetcher)
        states, self._loaded, self._is_awaited = self._loaded, None, False
        if states is not None:
            mend(self._trainer, data_fetcher, states, self._batches, self._run.say)


def _has_known_order(loader: Any) -> bool:
    """A subclass may resume by itself, and would skip twice."""
    return type(loader) is DataLoader and type(loader.batch_sampler) is BatchSampler and type(loader.batch_sampler.sampler) in KNOWN_ORDERS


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
