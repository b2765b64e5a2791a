"""For each kind of loader, the points within an epoch at which reading can begin."""

from __future__ import annotations

import contextlib
import copy
import functools
import itertools
import pickle
import types
from collections.abc import Iterator
from typing import Any, NamedTuple

import torch
from torch.utils.data import DataLoader, IterableDataset, get_worker_info

from .._patching import Patches
from .._state import records
from .._state.collective_state_dict import collectives
from . import seed_flags
from .draws import Draws, parts_of, set_state, state_of
from .marks import chained, mark_of_indices

OWN_STATE_BYTES_MAX = 1 << 20  # a larger state is not copied for each batch

# The stages of a `datasets.IterableDataset` whose `state_dict` loses no examples. A shuffle buffer is not among them.
EXACT_STAGES = {
    f"{name}Iterable"
    for name in (
        *("Examples", "ArrowExamples", "RebatchedArrowExamples", "SelectColumns", "FormattedExamples"),
        *("MappedExamples", "FilteredExamples", "SkipExamples", "TakeExamples"),
    )
}


class Anchor(NamedTuple):
    """A point at which reading can begin.

    batch: the number of batches before this point
    state: the pickled `state_dict` of the loader or its dataset
    workers: the random number generators of those worker processes that have drawn, by their number
    seed: if persistent workers are older than the epoch, the state of the generator that seeded them
    """

    batch: int = 0
    state: bytes | None = None
    workers: tuple[tuple[int, bytes], ...] = ()
    seed: bytes | None = None


def reader_of(loader: Any) -> Reader:
    if isinstance(loader, DataLoader) and any(each.__name__ == "StatefulDataLoader" for each in type(loader).__mro__):
        return _StatefulReader(loader)
    if hasattr(type(loader), "state_dict") and hasattr(type(loader), "load_state_dict"):
        return _OwnStateReader(loader)
    if not isinstance(loader, DataLoader) or type(loader).__iter__ is not DataLoader.__iter__:
        return Reader(loader)
    return _StreamReader(loader) if isinstance(loader.dataset, IterableDataset) else _IndexReader(loader)


class Reader:
    """Reads any iterable, which can only begin at its start.

    anchor: the latest point that is not after the next batch
    cause: why the anchor may be far behind, for the user
    loses_draws: the loader has worker processes whose random number generators are in no anchor
    skips_indices: the reader gets to any batch without reading the earlier data
    """

    cause = "the loader cannot skip batches"
    has_workers = loses_draws = skips_indices = False
    is_stream = True

    def __init__(self, loader: Any) -> None:
        self.loader = loader
        self.anchor = Anchor()
        self._batches: Iterator[Any] = iter(())
        self._read = 0

    def open(self, anchor: Anchor | None) -> None:
        """anchor: None for an epoch that follows the previous epoch in this process"""
        self.anchor, self._read = Anchor(), 0
        self._batches = iter(self.loader)

    @property
    def iterator(self) -> Iterator[Any]:
        """The loader's own iterator."""
        return self._batches

    def skip(self) -> None:
        """Completes `open` for a reader whose `open` leaves the sampler's draws to the first batch."""

    def nearest(self, batch: int) -> Anchor:
        """The anchor for a position of which only the batch number is known."""
        return Anchor()

    def following(self) -> Anchor:
        """Where the next epoch begins in a new process."""
        return Anchor()

    def beginning(self) -> Anchor:
        """Right after `open`: where this epoch can be begun again."""
        return self.anchor

    def order(self, batches: int) -> int | None:
        """The chain of the sampler's indices for so many batches, once they are read or skipped. Each chain is returned once."""
        return None

    def read(self) -> Any:
        return next(self._batches)


class _OwnStateReader(Reader):
    """Reads a loader that has a `state_dict`, such as those of litdata and MosaicML. Their order depends on an epoch that they count
    themselves, so each epoch begins from the state in which the previous epoch has ended."""

    cause = "no state of the loader is known at this position"

    def __init__(self, loader: Any) -> None:
        super().__init__(loader)
        self._has_state, self._is_through = True, False
        self._is_litdata = any(each.__module__.startswith("litdata.") for each in type(loader).__mro__)

    def open(self, anchor: Anchor | None) -> None:
        if anchor and anchor.state:
            self._batches = iter(())  # ends the former workers first
            self.loader.load_state_dict(pickle.loads(anchor.state))
        self._may_be_spent = bool(anchor and anchor.state and not anchor.batch)
        self.anchor = anchor or self.following()
        self._read, self._is_through, self._batches = self.anchor.batch, False, iter(self.loader)

    def following(self) -> Anchor:
        is_whole = self._is_through or self._read == length_of(self.loader)
        return Anchor(state=self.anchor.state) if is_whole and self._has_state else Anchor()

    def read(self) -> Any:
        may_be_spent, self._may_be_spent = self._may_be_spent, False
        try:
            batch = next(self._batches)
        except StopIteration:
            if may_be_spent:  # the loader has resumed the end of the epoch before
                self._batches = iter(self.loader)
                return self.read()
            self._is_through = True
            raise
        self._read += 1
        if self._is_litdata:  # litdata leaves `restore` set until a pass is exhausted, and would resume in the next epoch too
            self.loader.restore = False
        state = self._state() if self._has_state else None
        self._has_state = state is not None
        if state:
            self.anchor = Anchor(self._read, state)
        return batch

    def _state(self) -> bytes | None:
        before = collectives()
        try:
            own = self.loader.state_dict()
            state = records.dumps(own)
        except Exception as error:  # noqa: BLE001 - the script may never call `state_dict`
            self.cause = f"the loader's state_dict raised {error!r:.100}"
            return None
        if not own or collectives() != before or len(state) > OWN_STATE_BYTES_MAX:
            self.cause = "the loader's state_dict is empty, is larger than 1 MiB, or runs a collective"
            return None
        return state


class _LoaderReader(Reader):
    """Reads a `DataLoader`. Its workers send the state of their random number generators along with each batch."""

    def __init__(self, loader: Any) -> None:
        super().__init__(loader)
        self.has_workers = loader.num_workers > 0
        self.is_stream = isinstance(loader.dataset, IterableDataset)
        self._persistent = self.has_workers and loader.persistent_workers
        self._enveloped = self.has_workers
        self._workers: dict[int, bytes] = {}
        self._seed: bytes | None = None  # of persistent workers

    def following(self) -> Anchor:
        return Anchor(workers=tuple(self._workers.items()), seed=self._seed) if self._persistent else Anchor()

    def _begin(self, loader: Any, anchor: Anchor) -> None:
        self._batches = iter(())  # ends the former workers first
        self.anchor, self._read, self._workers = anchor, anchor.batch, dict(anchor.workers)
        replaced: dict[str, Any] = {}
        if self._enveloped:
            within = _InWorker(loader.worker_init_fn, loader.collate_fn, self._workers)
            replaced.update(worker_init_fn=within.begin, collate_fn=within.collate)
        if self._persistent and self._seed is None:
            self._seed = anchor.seed or state_of(loader.generator or torch.default_generator)
            if anchor.seed:  # a loader draws the seed of persistent workers only in its first epoch
                replaced["generator"] = torch.Generator()
                set_state(replaced["generator"], anchor.seed)
        with _replaced(loader, replaced):
            self._batches = iter(loader)

    def read(self) -> Any:
        self._read += 1  # also for a bad batch, after which the loader continues with the next
        try:
            batch = next(self._batches)
        except StopIteration:
            self._read -= 1
            raise
        if self._enveloped:
            batch, worker, drawn = batch
            if drawn:
                self._workers[worker] = drawn
        self._move_anchor()
        return batch

    def _move_anchor(self) -> None:
        raise NotImplementedError

    def _anchor_here(self, state: Any = None) -> None:
        self.anchor = Anchor(self._read, None if state is None else records.dumps(state), tuple(self._workers.items()), self.anchor.seed)


class _IndexReader(_LoaderReader):
    """Skips indices. Workers take batches in turn, so reading begins at a batch of the first worker."""

    skips_indices = True

    def __init__(self, loader: Any) -> None:
        super().__init__(loader)
        self._copy = copy.copy(loader)  # the script's own loader stays as it is
        self._name = "sampler" if loader.batch_sampler is None else "batch_sampler"
        self._indices = _Skipping(loader, self._name)
        vars(self._copy).update({self._name: self._indices, "_iterator": None})

    def open(self, anchor: Anchor | None) -> None:
        anchor = anchor or self.following()
        self._indices.skipped = anchor.batch
        self._begin(self._copy, anchor)

    def skip(self) -> None:
        self._indices.skip()

    def nearest(self, batch: int) -> Anchor:
        return Anchor(batch - batch % max(1, self.loader.num_workers))

    def order(self, batches: int) -> int | None:
        return self._indices.orders.pop(batches, None)

    def _move_anchor(self) -> None:
        if self._read % max(1, self.loader.num_workers) == 0:
            self._anchor_here()


class _StreamReader(_LoaderReader):
    """Uses the dataset's `state_dict` if this process, and no loader worker, reads the dataset."""

    def __init__(self, loader: Any) -> None:
        super().__init__(loader)
        self._copy = copy.copy(loader)
        vars(self._copy)["_iterator"] = None
        self._dataset = loader.dataset
        self._is_hugging_face = _is_hugging_face(self._dataset)
        self.cause = _inexact_stage(loader) or ""
        if not (hasattr(self._dataset, "state_dict") and hasattr(self._dataset, "load_state_dict")):
            self.cause = self.cause or "the dataset has no state_dict"
        if self.has_workers:
            self.cause = self.cause or "worker processes hold the dataset's state, which only a StatefulDataLoader collects"

    def open(self, anchor: Anchor | None) -> None:
        if anchor and anchor.state:
            self._dataset.load_state_dict(pickle.loads(anchor.state))
        self._begin(self._copy, anchor or self.following())

    def following(self) -> Anchor:
        continues = not self.cause and not self._is_hugging_face  # Hugging Face's iterators always begin at the start
        return Anchor(state=records.dumps(self._dataset.state_dict())) if continues else super().following()

    def beginning(self) -> Anchor:
        return self.anchor if self.cause else self.following()

    def read(self) -> Any:
        with _resuming_once(self._dataset, self._is_hugging_face and self.anchor.state is not None):
            return super().read()

    def _move_anchor(self) -> None:
        if not self.cause:
            self._anchor_here(self._dataset.state_dict())


class _StatefulReader(_LoaderReader):
    """Reads the script's own `StatefulDataLoader`, whose state the framework may put into its checkpoints."""

    def __init__(self, loader: Any) -> None:
        super().__init__(loader)
        self._enveloped = self.has_workers and not self._persistent  # persistent workers may also serve the script
        self._inexact = _inexact_stage(loader)
        self.cause = self._inexact or "no state of the loader is known at this position"

    def open(self, anchor: Anchor | None) -> None:
        loader = self.loader
        if anchor:
            loader.load_state_dict(pickle.loads(anchor.state) if anchor.state else {})
        enveloped = self.has_workers and not self._persistent
        self._enveloped = enveloped and not loader._initial_iter_for_state_dict  # those workers are running already
        self.loses_draws = self.has_workers and not self._enveloped
        self._begin(loader, anchor or self.following())
        if not self.anchor.state and not _is_hugging_face(loader.dataset):  # such a dataset still has the last epoch's state
            self._move_anchor()

    def skip(self) -> None:
        """A sampler without a state is fast-forwarded only when the next index is asked for."""
        batches: Any = self._batches
        indices = getattr(batches, "_sampler_iter", None)
        if isinstance(indices, itertools.islice):
            batches._sampler_iter = itertools.chain(list(itertools.islice(indices, 1)), indices)

    def read(self) -> Any:
        with _resuming_once(self.loader.dataset, _is_hugging_face(self.loader.dataset) and self.anchor.state is not None):
            return super().read()

    def _move_anchor(self) -> None:
        if not self._inexact:
            self._anchor_here(self.loader.state_dict())


class _Skipping:
    """Stands in for a loader's sampler, and leaves out its first indices once.

    orders: by the number of batches, the chain of their indices
    """

    def __init__(self, loader: Any, name: str) -> None:
        self._loader, self._name = loader, name
        self._indices: Iterator[Any] = iter(())
        self.skipped = self._count = self._chain = 0
        self.orders: dict[int, int] = {}

    def __len__(self) -> int:
        return len(getattr(self._loader, self._name))

    def __iter__(self) -> Iterator[Any]:
        self._indices = iter(getattr(self._loader, self._name))
        self._count, self._chain, self.orders = 0, 0, {}
        return self._remaining()

    def _remaining(self) -> Iterator[Any]:
        self.skip()
        for indices in self._indices:
            self._count += 1
            self._chain = self.orders[self._count] = chained(self._chain, mark_of_indices(indices))
            yield indices

    def skip(self) -> None:
        count, self.skipped = self.skipped, 0
        if count:
            self._chain = functools.reduce(chained, map(mark_of_indices, itertools.islice(self._indices, count)), 0)
            self._count, self.orders[count] = count, self._chain


class _InWorker:
    """Runs in a loader's worker process."""

    def __init__(self, begin: Any, collate: Any, drawn: dict[int, bytes]) -> None:
        self._begin, self._collate, self._drawn = begin, collate, dict(drawn)

    def begin(self, worker: int) -> None:
        if self._begin:
            self._begin(worker)
        info: Any = get_worker_info()
        self._worker, self._draws = worker, Draws(types.SimpleNamespace(dataset=info.dataset, collate_fn=self._collate))
        self._seeded, self._flags = self._draws.take(), seed_flags.SeedFlags(info.dataset)
        if worker in self._drawn:
            drawn = pickle.loads(self._drawn[worker])
            self._draws.load(drawn)
            self._flags.load(drawn.get(seed_flags.KEY, {}))

    def collate(self, samples: Any) -> tuple[Any, int, bytes]:
        batch = self._collate(samples)
        states = {**self._draws.take(), seed_flags.KEY: self._flags.changed() or None}
        drawn = {name: state for name, state in states.items() if state != self._seeded.get(name)}
        return batch, self._worker, pickle.dumps(drawn) if drawn else b""


@contextlib.contextmanager
def _replaced(loader: Any, attributes: dict[str, Any]) -> Iterator[None]:
    with Patches() as patches:
        for name, value in attributes.items():
            patches.set(loader, name, value)
        yield


@contextlib.contextmanager
def _resuming_once(dataset: Any, loaded: bool) -> Iterator[None]:
    """Before datasets 5.3, an `IterableDataset` would begin each later iteration at the loaded state too."""
    try:
        yield
    finally:
        if loaded:
            with contextlib.suppress(TypeError):  # later releases forget the state by themselves, and refuse None
                dataset.load_state_dict(None)


def length_of(loader: Any) -> int | None:
    try:
        return len(loader)
    except (TypeError, NotImplementedError):
        return None


def _is_hugging_face(dataset: Any) -> bool:
    return hasattr(dataset, "_ex_iterable")


def _inexact_stage(loader: Any) -> str | None:
    """Why the state of a `datasets.IterableDataset` in this loader would lose or repeat examples."""
    for _, attributes in parts_of(loader):
        stage, split = attributes.get("_ex_iterable"), attributes.get("_distributed")
        if stage is not None and split and stage.num_shards % split.world_size:
            return "the dataset's shards do not divide evenly among the ranks"
        while stage is not None:
            if type(stage).__name__ not in EXACT_STAGES:
                shuffles = "Shuffled" in type(stage).__name__
                return f"the dataset's state leaves out {'its shuffle buffer' if shuffles else 'that of ' + type(stage).__name__}"
            stage = getattr(stage, "ex_iterable", None)
    return None
