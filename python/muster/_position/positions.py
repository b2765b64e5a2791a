"""The position in the training data, as state of each rank.

A recovery opens the epoch again with the random numbers that it was first opened with, and goes to the nearest point
before the position at which the loader can begin; see `readers` and `seeking`. Accelerate's loaders read ahead and
communicate, so they are always made to iterate again, and the position is kept beneath them.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator
from typing import Any, Callable, cast

from torch.utils.data import IterableDataset

from .._data.run_view import RunView
from .._state.perrank import PerRank
from .._state.plain import PlainState
from .draws import Draws, parts_of
from .fetches import fetches
from .findings import SEED
from .marks import Verdict
from .passes import Pass, Place
from .readers import Anchor, Reader, length_of, reader_of
from .reading_run import ReadingRun
from .seeds import SeedLog
from .seeking import Seeker

COUNTERS = ("epoch", "_epoch", "seed")  # attributes by which samplers vary their order
SLOW_BATCHES, SLOW_NS = 1000, 30_000_000_000  # the batches and time that a recovery may read again before the user is warned
STOCK_SAMPLERS = ("torch.", "torchdata.", "accelerate.")  # modules whose samplers draw only from generators that `Draws` has
DISTRUSTED = "the loader's own state does not lead to the batch of the first time, so the epoch's data is read again up to the position"


class DataPosition:
    """Where the training loader stands. Keep one instance for all entries into training, and register `state(run)` in each.

    epoch: the position's epoch; None before the first epoch has begun
    source: a plain value that says how the script has built its data; it is saved with the position
    """

    _run: ReadingRun  # set by `state`

    def __init__(self) -> None:
        self.epoch: int | None = None
        self.source: Any = None
        self._restored: dict[str, Any] | None = None  # the position until a pass is open
        self._epoch: _Epoch | None = None
        self._former: _Epoch | None = None  # of the previous entry
        self._unused: dict[str, Any] | None = None  # the loader's generators before its first pass in this process
        self._said: set[str] = set()
        self._seeds = SeedLog()

    def state(self, run: ReadingRun) -> PerRank:
        """Returns the object to register with this run."""
        self._former = self._epoch or self._former
        self._run, self.epoch, self._restored, self._epoch = run, None, None, None
        return PerRank(PlainState(self._get, self._set), resize=self._of_another_rank, early=True)

    def _of_another_rank(self, states: list[dict[str, Any] | None]) -> dict[str, Any] | None:
        """Called by all ranks, which are equally far into the same order. Does not return if only the former world size can continue."""
        run, sizes = self._run, {state["layout"][1] for state in states if state and binds_size(state)}
        if sizes - {run.world_size}:
            if run.rank == 0:
                run.findings.wrong_size(run.step, sizes.pop())
            cast(RunView, run).await_remedy()  # only a `Run` calls this method
        return {**states[0], "borrowed": True} if states[0] else None

    def _get(self) -> dict[str, Any] | None:
        return {**self._epoch.state(), "source": self.source} if self._epoch else self._restored

    def _set(self, state: dict[str, Any] | None) -> None:
        self._restored, self._epoch, self.epoch = state, None, state["epoch"] if state else None

    def restored_source(self) -> Any:
        """The `source` of the process that has saved the restored position."""
        return self._restored and self._restored.get("source")

    def restored_unit(self) -> int:
        """The samples of all ranks in one batch of the restored position."""
        return int(self._restored["unit"]) if self._restored else 0

    def convert(self, loader: Any, batches: int) -> None:
        """The caller has found that the restored position is so many batches into this loader, of other ranks or another batch size."""
        saved, length = self._restored, length_of(loader)
        if saved:
            layout, unit = (self._run.rank, self._run.world_size), _Shape(loader, self._run.world_size).unit
            self._restored = {**saved, "batches": batches, "unit": unit, "length": length, "layout": layout, "borrowed": True}

    def borrow(self, state: dict[str, Any] | None) -> None:
        """Restores the position of another rank, for a caller that calls `convert` if the position is within an epoch."""
        self._set(state and {**state, "borrowed": True})

    def begin_before(self, batches: int) -> None:
        """The script has skipped data by itself, so that its stream now begins so many batches before the restored position."""
        saved = self._restored
        if saved and 0 <= batches <= saved["batches"]:
            place = Place.of(saved)
            saved.update(place.only_order(Anchor()).plain(), batches=batches)

    def batches(self, loader: Any) -> int:
        """How many batches of this loader the restored position is into its epoch. Counts samples if the world size differs."""
        saved = self._get()
        if not saved:
            return 0
        batches, remainder = divmod(saved["batches"] * saved["unit"], _Shape(loader, self._run.world_size).unit)
        if saved["length"] is not None and saved["batches"] >= saved["length"]:
            return int(length_of(loader) or batches)
        if remainder:
            text = f"the position in the data is within a batch of the new size, so {remainder} samples are used again"
            self._run.findings.samples(self._run.step, text)
        return int(batches)

    def iterate(self, loader: Any, epoch: int, used: Callable[[], int] | None = None, skip: int = 0) -> Iterator[Any]:
        """Replaces `iter(loader)`. Continues at the restored position if the position is in this epoch.

        used: returns how many batches of the epoch have been trained on, if the caller reads ahead
        skip: batches to leave out of an epoch that is not continued
        """
        saved = self._restored
        current = _Epoch(self._run, loader, epoch, used, self._epoch, self._opened, self._seeds)
        if not (saved or self._epoch):  # no pass has committed, but a pass may have drawn its order
            self._unused = current.rewind(self._unused)
        if saved and saved.get("loses_draws"):
            self._say("random numbers in the workers of the StatefulDataLoader start again, so augmentations may repeat or differ")
        if saved and saved["epoch"] == epoch:
            return current.resume(saved, self.batches(loader), self._former, self._say)
        return current.begin(saved, skip, self._say)

    def delivered(self) -> tuple[int, int] | None:
        """Returns the epoch of the open pass, and how many batches it has delivered."""
        return (self._epoch.number, self._epoch._delivered) if self._epoch else None

    def reader(self) -> Reader | None:
        """The reader of the open pass; None if no pass is open."""
        return self._epoch._reader if self._epoch else None

    def release(self) -> None:
        """Abandons the pass. Its workers end at once, and not at the next garbage collection."""
        self._epoch = self._former = None

    def _opened(self, current: _Epoch) -> None:
        self.epoch, self._epoch, self._restored, self._former = current.number, current, None, None

    def _say(self, line: str) -> None:
        if line not in self._said:
            self._said.add(line)
            self._run.say(line)


def binds_size(state: dict[str, Any] | None) -> bool:
    """Whether only the same world size can continue from this position. A position from an earlier release lacks the key."""
    return bool(state and state.get("own_part") and state["batches"] and not state["ended"] and state["batches"] != state["length"])


class _Shape:
    """How a loader's batches come about.

    base: the loader itself, or the loader within Accelerate's wrapper
    reads: batches of `base` that this rank reads for one batch of the loader
    unit: samples of all ranks in one batch of the loader
    has_own_part: each rank reads a stream of its own, instead of its share of one order
    """

    def __init__(self, loader: Any, world_size: int) -> None:
        self.base = getattr(loader, "__dict__", {}).get("base_dataloader", loader)
        self.is_wrapped = self.base is not loader
        self.dispatches = self.is_wrapped and hasattr(loader, "_fetch_batches")  # rank 0 reads for all
        parts: list[Any] = [getattr(self.base, name, None) for name in ("batch_sampler", "sampler")]
        size = next((part.batch_size for part in (*parts, self.base) if isinstance(getattr(part, "batch_size", None), int)), 1)
        split = loader.split_batches if self.dispatches else any(getattr(part, "split_batches", False) for part in parts)
        self.unit = size * (1 if split else world_size)
        dataset = getattr(self.base, "dataset", None)
        has_sampler = any(part is not None for part in parts) and not isinstance(dataset, IterableDataset)
        self.is_stream = not (has_sampler or isinstance(self.base, (range, list, tuple, itertools.repeat)))
        samplers = [each for _, attributes in parts_of(self.base) for each in map(attributes.get, ("batch_sampler", "sampler"))]
        self.has_own_sampler = any(each is not None and not type(each).__module__.startswith(STOCK_SAMPLERS) for each in samplers)
        is_dealt = has_sampler or self.dispatches or type(dataset).__name__ == "IterableDatasetShard"
        self.has_own_part = not (is_dealt or isinstance(self.base, (range, itertools.repeat)))
        self.reads = 1
        if self.dispatches:
            shared = split or getattr(loader, "submesh_tp", None)
            self.reads = 0 if loader.state.process_index else 1 if shared else loader.state.num_processes


class _Epoch:
    """One iteration over the loader.

    before: the former epoch of this entry, whose persistent workers are used again
    opened: called once this epoch knows its position
    """

    def __init__(
        self,
        run: ReadingRun,
        loader: Any,
        number: int,
        used: Callable[[], int] | None,
        before: _Epoch | None,
        opened: Callable[[_Epoch], None],
        seeds: SeedLog,
    ) -> None:
        self.number = number
        self._run, self._loader, self._used, self._opened = run, loader, used, opened
        self._layout = run.rank, run.world_size
        self._shape = shape = _Shape(loader, run.world_size)
        self._length = length_of(loader)
        self._reader: Reader = before._reader if before and before._reader.loader is shape.base else reader_of(shape.base)
        self._seeds = seeds if shape.is_stream or shape.has_own_sampler else None
        self._pass = self._new_pass()
        self._counters = _counters(loader, shape)
        self._counted: dict[str, int] = {}  # when the pass was opened
        self._head: list[Any] = []  # the first batches of `base`, with which Accelerate's dispatcher fills up the last batch
        self._delivered = 0
        self._step = run.step
        self._is_slow = isinstance(shape.base, (range, list, tuple))  # the user was warned, or needs no warning
        fetches.is_followed = True

    def _new_pass(self) -> Pass:
        reader, run = self._reader, self._run
        keeps = (reader.has_workers or reader.is_stream) and getattr(run, "goes_back", True)
        counters = getattr(getattr(run, "script_state", None), "read_counters", None)
        return Pass(reader, keeps, run.skipping.budget, run.reading_wait.shows_progress, self._seeds, counters)

    def state(self) -> dict[str, Any]:
        batches = min(self._used(), self._delivered) if self._used else self._delivered
        ended = self._loader.end_of_dataloader if self._shape.is_wrapped else self._pass.exhausted
        place = self._pass.place(min(batches * self._shape.reads, self._pass.read))
        return {
            "epoch": self.number,
            "batches": batches,
            "unit": self._shape.unit,
            "length": self._delivered if ended else self._length,
            "layout": self._layout,
            **place.plain(),
            "following": tuple(self._reader.following()),
            "generators": self._pass.draws.take_own(),
            "counters": (self._counted, self._count()),
            "own_part": self._shape.has_own_part,
            "loses_draws": self._reader.loses_draws,
            "ended": ended and batches == self._delivered,
        }

    def _count(self) -> dict[str, int]:
        return {path: attributes[name] for path, (attributes, name) in self._counters.items()}

    def _set_counters(self, values: dict[str, int]) -> None:
        for path in values.keys() & self._counters.keys():
            attributes, name = self._counters[path]
            attributes[name] = values[path]

    def rewind(self, generators: dict[str, Any] | None) -> dict[str, Any]:
        """Sets the loader's own generators, if states are given, and returns their states."""
        self._pass.draws.load(generators or {})
        return self._pass.draws.take_own()

    def begin(self, saved: dict[str, Any] | None, skip: int, say: Callable[[str], None]) -> Iterator[Any]:
        """saved: a position in an earlier epoch"""
        anchor = None
        if saved:
            self._follow(saved)
            anchor = Anchor() if saved.get("borrowed") else Anchor(*saved["following"])
        if not skip:
            return self._iterate(lambda: self._pass.open(anchor), 0, synchronizes=True)
        if self._shape.is_wrapped and skip == self._length:
            return iter(())
        return self._iterate(lambda: self._seek(None, skip, None, say), skip, synchronizes=True)

    def _follow(self, saved: dict[str, Any]) -> None:
        """Restores the generators and counters that the saved epoch has left. Counters that did not change are the caller's."""
        before, after = saved["counters"]
        self._pass.draws.load(saved["generators"])
        self._set_counters({path: value for path, value in after.items() if before.get(path) != value})

    def resume(self, saved: dict[str, Any], batches: int, former: _Epoch | None, say: Callable[[str], None]) -> Iterator[Any]:
        """former: the epoch that this process was reading when its last group ended"""
        before, after = saved["counters"]
        if saved["ended"] or (self._shape.is_wrapped and batches == self._length):
            if self._shape.is_wrapped:  # Accelerate's loader would have counted the epoch on its way out
                after = {**after, "iteration": before["iteration"] + 1}
            saved["counters"] = before, after
            self._follow(saved)
            return iter(())
        self._set_counters(before)
        self._pass.draws.load(saved["generators"])
        place = Place.of(saved)
        if saved.get("loses_draws") and not self._reader.is_stream:  # `iterate` has said that the batches may differ
            place = place._replace(seen=None, overlap=None, last=None)
        if saved.get("borrowed") or saved["unit"] != self._shape.unit:
            place, former = self._converted(place, saved), None
        return self._iterate(lambda: self._seek(place, batches, former, say), batches, synchronizes=False)

    def _converted(self, place: Place, saved: dict[str, Any]) -> Place:
        """Converts a position saved by another rank or with other batches, of which only the order of the epoch is of use."""
        (rank, world_size), shape = saved["layout"], self._shape
        if binds_size({**saved, "own_part": shape.has_own_part}) and world_size != self._run.world_size:  # saved by an earlier release
            text = "each rank reads its own part of the stream, so with another world size this epoch repeats some samples and omits others"
            self._run.findings.samples(self._run.step, text)
        if shape.has_own_part and rank != self._run.rank:
            place = place._replace(seeds=b"", orders=None)
        same_batches = shape.dispatches and not rank and shape.reads and saved["unit"] // world_size == shape.unit // shape.reads
        return place.only_order(place.anchor if same_batches else None)

    def _seek(self, place: Place | None, batches: int, former: _Epoch | None, say: Callable[[str], None]) -> None:
        run, shape = self._run, self._shape
        with contextlib.nullcontext() if self._reader.skips_indices else run.reading_wait.reading():
            verdict = self._arrive(place, batches, former, say)
        fetches.is_verified, fetches.is_doubted = verdict in (Verdict.SAME, Verdict.AUGMENTED), verdict is Verdict.DIFFERENT
        run.findings.batches(verdict, run.step, batches * shape.unit, SEED)

    def _arrive(self, place: Place | None, batches: int, former: _Epoch | None, say: Callable[[str], None]) -> Verdict:
        shape = self._shape
        batch = batches * shape.reads
        if place and former and former._is_like(self) and former._pass.rewind(place, batch):
            self._pass, self._reader, self._head = former._pass, former._reader, former._head if batches else []
            return place.seen.compare(self._pass.seen[batch], is_whole=True) if place.seen else Verdict.UNKNOWN
        anchor = (place and place.anchor) or self._reader.nearest(batch)
        if batch - anchor.batch > getattr(shape.base, "num_workers", 0) and not isinstance(shape.base, range):
            say(f"the epoch's data is read again up to the position of training, because {self._reader.cause}")
        arrival = Seeker(self._new_pass, batch, shape.reads if self._needs_head(batches) else 0).seek(place)
        self._pass, self._head = arrival.found, arrival.head
        if arrival.distrusts:
            self._run.findings.say(DISTRUSTED)
        return arrival.verdict

    def _is_like(self, other: _Epoch) -> bool:
        """Whether `other` can continue this epoch's pass. If `other` has another loader object, the next epoch would lack the
        state that this epoch leaves in persistent workers and in the loader's own generators."""
        carries = self._pass.draws.take_own() or self._reader.following() != Anchor()
        same = self._shape.base is other._shape.base or not (carries or hasattr(self._shape.base, "state_dict"))
        return same and (self.number, self._layout) == (other.number, other._layout)

    def _needs_head(self, batches: int) -> bool:
        return bool(self._shape.dispatches and batches and not self._loader._drop_last)

    def _iterate(self, start: Callable[[], None], batches: int, synchronizes: bool) -> Iterator[Any]:
        """start: opens the pass
        synchronizes: whether Accelerate may broadcast the sampler's generator first"""

        def opened() -> Iterator[Any]:
            self._counted, self._delivered = self._count(), batches
            with self._reading():
                start()
            self._opened(self)
            return self._with_head() if self._shape.dispatches else self._reported()

        return self._counting(self._wrapped(opened, self._needs_head(batches), synchronizes) if self._shape.is_wrapped else opened())

    def _reading(self) -> contextlib.AbstractContextManager[None]:
        script = getattr(self._run, "script_state", None)
        return script.reading(self._pass.draws.generators()) if script else contextlib.nullcontext()

    def _reported(self) -> Iterator[Any]:
        read, size = self._pass, self._shape.unit // self._run.world_size // max(1, self._shape.reads)
        for batch in read:
            fetches.delivered(read.read, size, read.seen[read.read].last)
            yield batch

    def _with_head(self) -> Iterator[Any]:
        yield from list(self._head)
        for batch in self._reported():
            if self._pass.read <= self._shape.reads:
                self._head.append(batch)
            yield batch

    def _wrapped(self, opened: Callable[[], Iterator[Any]], has_head: bool, synchronizes: bool) -> Iterator[Any]:
        loader, base = vars(self._loader), self._shape.base
        kept = {name: loader[name] for name in ("base_dataloader", "rng_types") if name in loader}

        def open_base() -> Iterator[Any]:
            loader.update(kept)
            return opened()

        loader.update(base_dataloader=_Opening(base, open_base), **({} if synchronizes or "rng_types" not in kept else {"rng_types": None}))
        try:
            yield from itertools.islice(iter(self._loader), int(has_head), None)
        finally:
            if isinstance(loader["base_dataloader"], _Opening):
                loader.update(kept)

    def _counting(self, batches: Iterator[Any]) -> Iterator[Any]:
        if not (self._delivered or self._reader.has_workers or self._shape.is_wrapped):
            self._counted = self._count()  # the sampler begins only now, and Lightning calls set_epoch after iter()
        with self._reading():
            first = list(itertools.islice(batches, 1))
        for batch in itertools.chain((first.pop() for _ in range(len(first))), batches):
            if self._step != self._run.step:  # a recovery returns to the last commit, or to the batch before it
                self._step = self._run.step
                used = min(self._used(), self._delivered) if self._used else self._delivered
                self._pass.forget_before((used - 2) * self._shape.reads - 1)
                self._warn_if_slow()
            self._delivered += 1
            is_prefetched = self._used is not None and self._length is None  # Lightning uses a batch when it asks for the next
            if not is_prefetched:
                self._announce_batch()
            yield batch
            if is_prefetched:
                self._announce_batch()

    def _warn_if_slow(self) -> None:
        """The reading time of loader workers overlaps with the steps, so `reading_ns` misses it."""
        behind, reading_ns = self._pass.behind(), self._pass.reading_ns
        is_costly = self._reader.has_workers or reading_ns >= SLOW_NS // 30
        is_long = reading_ns >= SLOW_NS or (behind >= SLOW_BATCHES and is_costly)
        if is_long and behind > 1 and not (self._is_slow or self._reader.skips_indices):
            self._is_slow = True
            self._run.findings.say(
                "a recovery reads this epoch's data again up to its position, and so takes longer with each step,"
                f" because {self._reader.cause}; a StatefulDataLoader on a stream without a shuffle buffer resumes at once"
            )

    def _announce_batch(self) -> None:
        """Tells the step what is unusual about the batch that was delivered last."""
        run, shape = self._run, self._shape
        if run.tail_pending:  # the batch is read again for the hooks of a committed step
            return
        for number in self._pass.errors.keys() & range((self._delivered - 1) * shape.reads, self._delivered * shape.reads):
            if not run._in_step:  # an evaluation must not count a substitute batch
                raise self._pass.errors[number]
            run.skipping.stands_in(self._pass.errors[number])
        if run._in_step and 1 < self._delivered == self._length:
            samples = length_of(getattr(shape.base, "dataset", None)) or 1
            run.skipping.is_short(samples % shape.unit / shape.unit or 1)


class _Opening:
    """Stands in for the loader within Accelerate's wrapper until the wrapper asks for an iterator."""

    def __init__(self, base: Any, open_base: Callable[[], Iterator[Any]]) -> None:
        self._base, self._open = base, open_base

    def __getattr__(self, name: str) -> Any:
        return getattr(self._base, name)

    def __len__(self) -> int:
        return len(self._base)

    def __iter__(self) -> Iterator[Any]:
        return self._open()


def carried(loader: Any) -> tuple[dict[str, Any], dict[str, int]]:
    """The state that a loader carries from one epoch to the next: its own generators and its counters."""
    shape = _Shape(loader, 1)
    return Draws(shape.base).take_own(), {path: attributes[name] for path, (attributes, name) in _counters(loader, shape).items()}


def carry_on(loader: Any, state: tuple[dict[str, Any], dict[str, int]]) -> None:
    shape, (generators, counted) = _Shape(loader, 1), state
    Draws(shape.base).load(generators)
    for path, (attributes, name) in _counters(loader, shape).items():
        attributes[name] = counted.get(path, attributes[name])


def _counters(loader: Any, shape: _Shape) -> dict[str, tuple[dict[str, Any], str]]:
    """By path, where the loader, its samplers and the stages of a WebDataset count epochs."""
    samplers = [(path, attributes) for path, attributes in parts_of(shape.base) if path.endswith("sampler.")]
    stages = getattr(getattr(shape.base, "dataset", shape.base), "__dict__", {}).get("pipeline")
    for number, stage in enumerate(stages if type(stages) is list else ()):
        samplers.append((f"pipeline.{number}.", getattr(stage, "__dict__", {})))
    found = {path + name: (attributes, name) for path, attributes in samplers for name in COUNTERS if type(attributes.get(name)) is int}
    if "_num_iter_calls" in getattr(loader, "__dict__", ()):  # of Fabric
        found["_num_iter_calls"] = vars(loader), "_num_iter_calls"
    return {**found, "iteration": (vars(loader), "iteration")} if shape.is_wrapped else found
