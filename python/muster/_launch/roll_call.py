"""How the members of a generation find out who has run the prelude. They use only the store, since the script chooses the
backend of the process group, and a new process has not begun the script yet."""

from __future__ import annotations

import datetime
from typing import Any

import torch.distributed as dist

from .record import Record

PATIENCE = datetime.timedelta(days=7)  # the end of the group ends the wait
PASSED = "passed"

# The answers of all members are summed in one counter.
PRESENT, NEW, AS_WHOLE = 1, 1 << 20, 1 << 40


class RollCall:
    """Each method raises `RuntimeError` once the group has ended.

    newcomers: the number of members that have yet to run the prelude
    as_whole: why the script is restarted as a whole, if any member knows that it is
    """

    def __init__(self, store: Any, form: dict[str, Any]) -> None:
        self._store = dist.PrefixStore("muster", store)
        self._form = form
        self._barriers = 0
        self.newcomers = 0
        self.as_whole: str | None = None

    def accepts(self, record: Record) -> bool:
        """Whether the members before this one have the same record."""
        return int(self._store.compare_set("generation", "", str(record.generation))) == record.generation

    def answer(self, is_new: bool, as_whole: str | None) -> None:
        """Waits until all members have answered."""
        if as_whole:
            self._store.set("as-whole", as_whole)
        if self._form["rank"] == 0:
            self._store.set("save-every", str(self._form["saveEvery"]))
        total = self._meet("roll", self._form["worldSize"], PRESENT + NEW * is_new + AS_WHOLE * bool(as_whole))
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

    def barrier(self, name: str, patience: datetime.timedelta = PATIENCE) -> None:
        """Of all members."""
        self._meet(name, self._form["worldSize"], patience=patience)

    def _meet(self, name: str, count: int, amount: int = PRESENT, patience: datetime.timedelta = PATIENCE) -> int:
        total = self._store.add(name, amount)
        if total % NEW == count:
            self._store.set(f"{name}/all", str(total))
        return int(self._get(f"{name}/all", patience))

    def _get(self, key: str, patience: datetime.timedelta = PATIENCE) -> bytes:
        self._store.wait([key], patience)
        return bytes(self._store.get(key))
