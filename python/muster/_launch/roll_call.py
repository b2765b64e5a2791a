"""How the members of a generation find out who has run the prelude. They use only the store, since the script chooses the
backend of the process group, and a new process has not begun the script yet."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import Any

import torch.distributed as dist

from ..run import GroupEnded
from .record import Record

PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.0005, 0.05
PASSED = "passed"
SAVED_AS_FILES = "the run has saved its state as the files of its framework"
ABSENT = "(absent)"  # `compare_set` returns this for a key that is not set; the store of PyTorch 1.13 has no `check`

# The answers of all members are summed in one counter.
PRESENT, NEW, AS_WHOLE = 1, 1 << 20, 1 << 40


class RollCall:
    """Each method raises `GroupEnded` or `RuntimeError` once the group has ended.

    is_over: whether it has, at the latest after so many seconds
    newcomers: the number of members that have yet to run the prelude
    as_whole: why the script is restarted as a whole, if any member knows that it is
    """

    def __init__(self, store: Any, form: dict[str, Any], is_over: Callable[[float], bool]) -> None:
        self._store = dist.PrefixStore("muster", store)
        self._form = form
        self._is_over = is_over
        self._barriers = 0
        self.newcomers = 0
        self.as_whole: str | None = None

    def accepts(self, record: Record) -> bool:
        """Whether the members before this one have the same record."""
        return int(self._store.compare_set("generation", "", str(record.generation))) == record.generation

    def answer(self, is_new: bool, as_whole: str | None, from_files: bool = False) -> None:
        """Waits until all members have answered.

        from_files: the group's state shows that the script is restarted as a whole; another host may know why"""
        if as_whole:
            self._store.set("as-whole", as_whole)
        elif from_files:
            self._store.compare_set("as-whole", "", SAVED_AS_FILES)
        if self._form["rank"] == 0:
            self._store.set("save-every", str(self._form["saveEvery"]))
        total = self._meet("roll", self._form["worldSize"], PRESENT + NEW * is_new + AS_WHOLE * bool(as_whole or from_files))
        self.newcomers = total % AS_WHOLE // NEW
        self.as_whole = self._get("as-whole").decode() if total >= AS_WHOLE else None

    def save_every(self) -> int:
        """The snapshot interval that rank 0 was given."""
        return int(self._get("save-every"))

    def give(self, record: Record) -> None:
        """To the newcomers."""
        if self._store.add("givers", 1) == 1:
            self._store.set("record", record.dumps())

    def take(self) -> Record:
        """From the other members."""
        return Record.loads(self._get("record"))

    def share(self, name: str, offer: bytes) -> bytes:
        """Waits for all members, and returns the first offer that is not empty, or else no bytes."""
        if offer and self._store.add(f"{name}/offers", 1) == 1:
            self._store.set(f"{name}/first", offer)
        self.barrier(name)
        return self._get(f"{name}/first") if self._store.add(f"{name}/offers", 0) else b""

    def barrier_of_newcomers(self) -> None:
        """On a new host one of them downloads or tokenizes, and the others wait for it."""
        self._barriers += 1
        self._meet(f"barrier{self._barriers}", self.newcomers)

    def report(self, problem: str | None) -> None:
        """A newcomer has run the prelude, or cannot."""
        if problem or self._store.add("passed", 1) == self.newcomers:
            self._store.compare_set("verdict", "", problem or PASSED)

    def verdict(self) -> str | None:
        """Waits for the newcomers, and returns the first problem that one has reported."""
        verdict = self._get("verdict").decode()
        return None if verdict == PASSED else verdict

    def barrier(self, name: str, seconds: float = math.inf) -> None:
        """Waits until all members have reached this barrier."""
        self._meet(name, self._form["worldSize"], seconds=seconds)

    def _meet(self, name: str, count: int, amount: int = PRESENT, seconds: float = math.inf) -> int:
        total = self._store.add(name, amount)
        if total % NEW == count:
            self._store.set(f"{name}/all", str(total))
        return int(self._get(f"{name}/all", seconds))

    def _get(self, key: str, seconds: float = math.inf) -> bytes:
        started = time.monotonic()
        while (value := bytes(self._store.compare_set(key, ABSENT, ABSENT))) == ABSENT.encode():
            waited = time.monotonic() - started
            if self._is_over(min(max(waited / 10, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)):
                raise GroupEnded()
            if waited > seconds:
                raise TimeoutError(f"not all ranks have come to the script's {key.partition('/')[0]} within {seconds:.0f} s")
        return value
