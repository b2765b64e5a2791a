"""Brings a new pass to a saved position, and checks that the batches before it are those that training has had.

A loader's own state is the quick way there, and is checked by reading the last batch again. If that batch differs, the epoch is read
from its beginning, unless its first batch differs too: no way is exact then, and the state is probably the closest.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from .marks import Seen, Verdict
from .passes import Pass, Place
from .readers import Anchor


class Arrival(NamedTuple):
    """head: the first batches of the epoch, if they were on the way
    distrusts: the loader's state has led elsewhere, so the epoch was read again
    """

    found: Pass
    head: list[Any]
    verdict: Verdict
    distrusts: bool = False


class Seeker:
    """new_pass: returns one that has not been opened
    batch: the number of the next one
    heads: how many of the epoch's first batches are wanted
    """

    def __init__(self, new_pass: Callable[[], Pass], batch: int, heads: int) -> None:
        self._new_pass, self._batch, self._heads = new_pass, batch, heads

    def seek(self, place: Place | None) -> Arrival:
        """place: None if only the number of the batch is known"""
        arrival = self._arrive(place)
        if arrival.verdict is not Verdict.DIFFERENT or not (place and place.seen and place.overlap and place.start):
            return arrival
        from_start = place._replace(anchor=place.start, overlap=None)
        if self._new_pass().begins_alike(from_start):
            again = self._arrive(from_start)
            if again.verdict is not Verdict.DIFFERENT:
                return again._replace(distrusts=True)
        return self._arrive(place)

    def _arrive(self, place: Place | None) -> Arrival:
        found = self._new_pass()
        anchor: Anchor = (place and (place.overlap or place.anchor)) or found.reader.nearest(self._batch)
        head = found.read_head(place, self._heads) if self._heads and anchor.batch else []
        passed, seen = found.resume(place, anchor, self._batch, self._heads - len(head))
        return Arrival(found, head + passed, _verdict(place and place.seen, seen, anchor))


def _verdict(before: Seen | None, now: Seen, anchor: Anchor) -> Verdict:
    if before is None:
        return Verdict.UNKNOWN
    return before.compare(now, is_whole=not anchor.batch) if before.batches or now.batches else Verdict.SAME
