"""Keeps ranks out of their next collective while another rank reads its data up to the position, which may outlast any timeout."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator

from .._before_script.muster_store import StoreConnection

ARRIVAL_SECONDS = 5.0  # after which a rank that has not begun to read is taken to have no such loader
POLL_SECONDS_MIN, POLL_SECONDS_MAX = 0.001, 0.25


class ReadingWait:
    """One rank's wait for the ranks that read, in one generation. It counts in the store and calls no collective, since some
    ranks may lack the loader.

    connect: returns None if the script serves the store
    shows_progress: tells hang detection that this rank is at work, and raises if the group has ended
    """

    def __init__(self, world_size: int, connect: Callable[[], StoreConnection | None], shows_progress: Callable[[], None]) -> None:
        self._world_size, self._connect, self.shows_progress = world_size, connect, shows_progress
        self._count = 0

    @contextlib.contextmanager
    def reading(self) -> Iterator[None]:
        """Ends when all ranks that have entered this block have read their data."""
        self._count += 1
        began, ended = f"reading/{self._count}/began", f"reading/{self._count}/ended"
        self._add(began)
        try:
            yield
        finally:
            has_store = self._add(ended)
        with contextlib.suppress(OSError):  # the group has ended
            store = self._connect() if has_store else None
            if store:
                with contextlib.closing(store):
                    self._await(store, began, ended)

    def _add(self, counter: str) -> bool:
        with contextlib.suppress(OSError):
            store = self._connect() if self._world_size > 1 else None
            if store:
                with contextlib.closing(store):
                    return bool(store.add(counter, 1))
        return False

    def _await(self, store: StoreConnection, began: str, ended: str) -> None:
        arrived, pause = time.monotonic() + ARRIVAL_SECONDS, POLL_SECONDS_MIN
        while store.add(ended, 0) < (self._world_size if time.monotonic() < arrived else store.add(began, 0)):
            self.shows_progress()
            time.sleep(pause)
            pause = min(pause * 1.2, POLL_SECONDS_MAX)
