"""One pass over a loader, which knows how to get back to its recent batches."""

from __future__ import annotations

import contextlib
import pickle
import time
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import torch

from .._checks.bad_batches import StandIns
from . import seed_hooks
from .draws import Draws
from .marks import Seen, Verdict, compare, marks_of
from .orders import Orders, orders_of, reorder
from .readers import Anchor, Reader, reader_of
from .seeds import SeedLog


class Place(NamedTuple):
    """A position within a pass. Random number generators are pickled once, since the position is recorded in each step.

    opened: the generators before the pass was opened
    first: the generators before the first batch, if they had drawn in between
    ahead: for each batch that was read ahead of this position, the generators that drew for it
    seen: the batches before this position, if they are to be compared
    overlap: if the anchor is a state of the loader, the anchor before the last batch
    start: the anchor at which the pass was opened
    last: the generators that drew for the last batch, with which that batch is read again
    seeds: the seeds that the loader has given to generators since the pass was opened
    orders: the orders of the loader's lists before the pass was opened
    """

    opened: bytes
    first: bytes | None
    anchor: Anchor | None
    ahead: tuple[bytes | None, ...]
    seen: Seen | None = None
    overlap: Anchor | None = None
    start: Anchor | None = None
    last: bytes | None = None
    seeds: bytes = b""
    orders: Orders | None = None

    def plain(self) -> dict[str, Any]:
        """Stored pickles name no private class."""
        check = self.seen and tuple(self.seen), self.overlap and tuple(self.overlap), self.start and tuple(self.start), self.last
        place = self.opened, self.first, self.anchor and tuple(self.anchor), self.ahead
        return {"place": place, "check": check, "seeds": self.seeds, "orders": self.orders}

    @staticmethod
    def of(saved: Mapping[str, Any]) -> Place:
        """The inverse of `plain`. States of earlier releases have nothing to check."""
        (opened, first, anchor, ahead), (seen, overlap, start, last) = saved["place"], saved.get("check", (None,) * 4)
        check = seen and Seen(*seen), overlap and Anchor(*overlap), start and Anchor(*start), last
        return Place(opened, first, Anchor(*anchor), ahead, *check, saved.get("seeds", b""), saved.get("orders"))

    def only_order(self, anchor: Anchor | None) -> Place:
        """The order of the epoch, for a position at which other batches were read."""
        return Place(self.opened, self.first, anchor, (), seeds=self.seeds, orders=self.orders)


class Pass:
    """An iterator over the batches of a reader.

    keeps: holds on to recent batches, so that this process can return to them without reading
    budget: as `--max-bad-batches`
    on_the_way: called for each batch that is read only to get to a position
    seeds: None for a loader whose order depends only on generators and counters
    counters: as for `Draws`

    read: the number of the next batch
    errors: by number, the errors for which recent batches were substituted
    seen: by the number of the next batch, for the recent batches
    reading_ns: how long this process has waited for the batches
    """

    def __init__(
        self, reader: Reader, keeps: bool, budget: int, on_the_way: Callable[[], None], seeds: SeedLog | None, counters: Any = None
    ) -> None:
        if seeds:
            seed_hooks.prepare()
        self.reader = reader
        self.draws = Draws(reader.loader, counters)
        self.read = 0
        self.exhausted = False
        self.errors: dict[int, Exception] = {}
        self.seen: dict[int, Seen] = {}
        self.reading_ns = 0
        self._on_the_way = on_the_way
        self._start: Anchor | None = None
        self._stand_ins = StandIns(reader.loader, budget)
        self._keeps = keeps
        self._opened = b""
        self._first: bytes | None = None
        self._before_first: dict[str, Any] | None = None
        self._anchors: dict[int, Anchor] = {}
        self._drawn: dict[int, bytes | None] = {}  # by the number of the batch; after a recovery also for some unread batches
        self._kept: dict[int, tuple[Any, Any]] = {}  # batches with their fingerprints
        self._broken = False
        self._seeds, self._has_seeds, self._has_read = seeds, False, False
        self._orders: Orders | None = None

    def open(self, anchor: Anchor | None) -> None:
        """Begins as `iter(loader)` would."""
        self._opened = pickle.dumps(self.draws.take())
        with self._seeding(None, Anchor()):
            self.reader.open(anchor)
        self._before_first, self._anchors[0] = self.draws.take(), self.reader.anchor
        self.seen[0], self._start = Seen(), self.reader.beginning()

    def _seeding(self, place: Place | None, anchor: Anchor) -> contextlib.AbstractContextManager[None]:
        """Encloses the opening of the reader, with the seeds and orders of the first time."""
        if not self._seeds:
            return contextlib.nullcontext()
        reorder(self.reader.loader, (place and place.orders) or {})
        self._orders = orders_of(self.reader.loader)
        self._seeds.begin(place.seeds if place else b"", bool(anchor.state and anchor.batch), self.reader.is_stream)
        return seed_hooks.opening(self._seeds)

    def resume(self, place: Place | None, anchor: Anchor, batch: int, returned: int) -> tuple[list[Any], Seen]:
        """Begins at this batch, and leaves the random number generators as they are. Returns the `returned` batches and a `Seen`.

        place: None for a pass that was not opened before, and whose draws therefore count
        anchor: the point at which reading begins
        returned: how many batches to return, of the first ones that are read on the way"""
        passed: list[Any] = []
        replaying = self.draws.replaying(place.opened) if place else contextlib.nullcontext()
        place = place or Place(pickle.dumps(self.draws.take()), None, None, ())
        self.read, self._drawn = batch, dict(enumerate(place.ahead, batch))
        with replaying:
            with self._seeding(place, anchor):
                self._reopen(place, anchor, is_unread=not batch and not place.ahead)
            seen = Seen(anchor.batch, self.reader.order(anchor.batch), chain=None if anchor.batch else ())
            if place.overlap:
                self._anchors[batch - 1] = place.overlap
            try:
                for number in range(anchor.batch, batch):
                    self._on_the_way()
                    if place.last and number == batch - 1:
                        self._drawn[number] = place.last
                        self.draws.load(pickle.loads(place.last))
                    taken = self._take(number)
                    seen = self._after(seen, number, taken)
                    passed += [taken][: returned - len(passed)]
            except StopIteration:
                self.exhausted = True
        self._anchors[batch] = self._anchor_after(anchor)
        # From the loader's state most batches were not read, and those that draw were read with other random numbers.
        continues = place.seen and (anchor.batch or not place.seen.chain) and seen.order is None
        self.seen[batch] = place.seen._replace(last=seen.last or place.seen.last) if place.seen and continues else seen
        return passed, seen

    def _reopen(self, place: Place, anchor: Anchor, is_unread: bool) -> None:
        self._opened, self._first = place.opened, place.first
        self.reader.open(anchor)
        self._start = place.start or (None if anchor.batch else self.reader.beginning())
        if is_unread:
            self._before_first = self.draws.take()
        if place.first and not self.reader.has_workers:
            self.draws.load(pickle.loads(place.first))
        self.reader.skip()

    def begins_alike(self, place: Place) -> bool:
        """Whether the epoch begins with the batch of the first time. This pass is of no use afterwards."""
        assert place.start and place.seen
        _, seen = self.resume(place._replace(last=None), place.start, 1, 0)
        return compare(place.seen.first, seen.first, place.seen.varying()) in (Verdict.SAME, Verdict.AUGMENTED)

    def read_head(self, place: Place | None, count: int) -> list[Any]:
        """Returns the first batches of the epoch, before `resume`."""
        with self.draws.replaying(place.opened if place else pickle.dumps({})), self._seeding(place, Anchor()):
            head = reader_of(self.reader.loader)
            head.open(Anchor())
            return [head.read() for _ in range(count)]

    def rewind(self, place: Place, batch: int) -> bool:
        """Replaces `resume` in the process that has read beyond this place. Returns whether rewinding was possible."""
        last = max(self._anchors)
        again = range(batch, last)
        if self._broken or place.opened != self._opened or batch not in self.seen or last < batch + len(place.ahead):
            return False
        drew = any(self._drawn[number] for number in again[len(place.ahead) :]) or (self.exhausted and self.draws.take_own())
        if drew:  # and the generators have been put back
            return False
        if not all(number in self._kept and _fingerprint(self._kept[number][0]) == self._kept[number][1] for number in again):
            return False
        self.read = batch
        return True

    def place(self, batch: int) -> Place:
        ahead = tuple(self._drawn[number] for number in range(batch, max(self._drawn, default=-1) + 1))
        anchor, before = self._anchors[batch], self._anchors.get(batch - 1)
        is_state = anchor.state is not None and anchor.batch == batch
        last = None if self.reader.skips_indices else self._drawn.get(batch - 1)
        check = self.seen[batch], before if is_state else None, self._start, last
        return Place(self._opened, self._first, anchor, ahead, *check, self._seeds.recorded() if self._seeds else b"", self._orders)

    def behind(self) -> int:
        """The batches that a recovery would read again."""
        return self.read - self._anchors[self.read].batch

    def forget_before(self, batch: int) -> None:
        for log in (self._anchors, self._drawn, self._kept, self.errors, self.seen):
            for number in [number for number in log if number < min(batch, self.read)]:
                del log[number]

    def __iter__(self) -> Pass:
        return self

    def __next__(self) -> Any:
        number = self.read
        if number + 1 in self._anchors:
            batch = self._kept[number][0]
        elif self.exhausted:
            raise StopIteration
        else:
            began_ns = time.monotonic_ns()
            batch = self._read(number)
            self.reading_ns += time.monotonic_ns() - began_ns
            self.seen[number + 1] = self._after(self.seen[number], number, batch)
            self._anchors[number + 1] = self._anchor_after(self._anchors[number])
            if self._keeps:
                self._kept[number] = batch, _fingerprint(batch)
        self.read += 1
        return batch

    def _after(self, seen: Seen, number: int, batch: Any) -> Seen:
        """Only the last batch can be read again with the random numbers that it has drawn between two steps."""
        seen = seen.after(() if number in self.errors else marks_of(batch), self.reader.order(number + 1))
        return seen._replace(chain=None) if number and self._drawn.get(number) else seen

    def _anchor_after(self, before: Anchor) -> Anchor:
        return before if self._stand_ins.is_ahead else self.reader.anchor

    def _take(self, number: int) -> Any:
        is_first, self._has_read = not self._has_read, True
        if self._seeds and is_first and (self.reader.is_stream or not number):  # a generator's code begins to run only now
            with seed_hooks.opening(self._seeds):
                batch, error = self._stand_ins.read(self.reader.read)
            self._has_seeds = self.reader.is_stream and bool(self._seeds.recorded())
            if self._has_seeds:
                seed_hooks.keep_hooks()
        else:
            batch, error = self._stand_ins.read(self._read_with_seeds if self._has_seeds else self.reader.read)
        if error:
            self.errors[number] = error
        return batch

    def _read_with_seeds(self) -> Any:
        outer, seed_hooks.thread.log = seed_hooks.thread.log, self._seeds
        try:
            return self.reader.read()
        finally:
            seed_hooks.thread.log = outer

    def _read(self, number: int) -> Any:
        self._broken = True
        try:
            replayed = self._drawn.get(number)
            if replayed:
                with self.draws.replaying(replayed):
                    batch = self._take(number)
            else:
                batch = self._read_and_note(number)
        except StopIteration:
            self._broken, self.exhausted = False, True
            raise
        self._broken = False
        return batch

    def _read_and_note(self, number: int) -> Any:
        before = self.draws.take()
        if self._before_first is not None:
            self._first, self._before_first = None if before == self._before_first else pickle.dumps(before), None
        batch = self._take(number)
        drawn = self.draws.changed(before)
        self._drawn[number] = pickle.dumps(drawn) if drawn else None
        return batch


def _fingerprint(batch: Any) -> Any:
    """Changes if the script writes to the batch. The fingerprint of an unknown object never compares equal."""
    if isinstance(batch, torch.Tensor):
        return id(batch), None if batch.is_inference() else batch._version
    if isinstance(batch, Mapping):
        return [(key, _fingerprint(value)) for key, value in batch.items()]
    if isinstance(batch, (list, tuple)):
        return [_fingerprint(value) for value in batch]
    return batch if batch is None or isinstance(batch, (str, bytes, int, float)) else object()
