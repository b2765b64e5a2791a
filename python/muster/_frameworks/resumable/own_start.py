"""Where a script begins by itself. It may have loaded a checkpoint of its own, which only its variables and optimizers show."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, cast

from ..._state.hyperparameters import is_clock
from ..._step_counting import origin
from . import variables
from .frames import Frames
from .items import range_in


class OwnStart:
    """items: the iterable of the outermost loop

    step: the updates that the optimizers had counted when the loop began
    """

    def __init__(self, frames: Frames, items: Any, optimizers: Sequence[Any]) -> None:
        self._frame, self._entry, self._range, self._optimizers = frames.outermost, frames.entry, range_in(items), optimizers
        self._clocks = {name for name, each in self._entry.items() if variables.is_reading_of_clock(each)}
        self._beginning: Any = getattr(self._range, "start", None)  # a script may show its checkpoint only here
        self._offsets: dict[int, int] = {}  # by depth, where the outermost frame was when that loop began
        self.step = self.updates()

    def updates(self) -> int:
        return max(map(origin.count_in, self._optimizers), default=0)

    def _has_optimizer_state(self) -> bool:
        return any(any(origin.states_of(each)) for each in self._optimizers)

    def has_loaded(self) -> bool:
        """Whether the script may have loaded a checkpoint."""
        return bool(self.step or self._beginning or self._has_optimizer_state())

    def loop_begins(self, depth: int) -> None:
        self._offsets[depth] = self._frame.f_lasti

    def state(self, changed: Mapping[str, Any], depth: int) -> dict[str, Any]:
        """Returns entries for a snapshot's record.

        changed: the variables of the outermost frame
        depth: the depth of the innermost loop"""
        counts = {name: self._entry[name] for name in changed if type(self._entry.get(name)) is int}
        between = variables.used_between(self._frame.f_code, self._offsets[0], self._offsets[depth]) - {*changed, *self._clocks}
        # A load overwrites a default. A variable that is assigned once is a setting, which the user may edit before a resume.
        between &= variables.reassigned_before(self._frame.f_code, self._offsets[0])
        return {
            "beginning": self._beginning,
            "counts": counts,
            "reached": {name: changed[name] for name in counts if type(changed[name]) is int},
            "constants": {name: self._entry[name] for name in between if type(self._entry.get(name)) is int},
            "has_optimizer_state": self._has_optimizer_state(),
            "firsts": self.firsts(changed),
        }

    def firsts(self, names: Collection[str]) -> dict[tuple[str, str], float]:
        """Returns the real numbers with which these variables began, as `edited.first_values` does for objects."""
        return {("", name): self._entry[name] for name in names if type(self._entry.get(name)) is float and not is_clock(self._entry[name])}

    def differs(self, record: Mapping[str, Any]) -> bool:
        """Whether the script has begun elsewhere in the process that took this snapshot."""
        has_other_counts = any(self._entry.get(name) != count for name, count in record["counts"].items() if name not in self._clocks)
        return has_other_counts or record["beginning"] != self._beginning

    def is_further(self, record: Mapping[str, Any]) -> bool:
        """SGD keeps no count, so the start of the range or a counter of the script decides."""
        if self.step:
            return False
        if self._beginning != record["beginning"] and None not in (self._beginning, record["beginning"]):
            reached = record.get("beginnings", [record["beginning"]])[0] + record["levels"][0][1] * cast(range, self._range).step
            if self._beginning != reached:
                return bool(self._beginning > reached)
        if record.get("has_optimizer_state") and not self._has_optimizer_state():
            return False  # a counter may have grown, but not from a checkpoint that is as complete as the snapshot
        loaded = {name: each for name, each in self._entry.items() if type(each) is int and each != record["counts"].get(name, each)}
        return any(each > record.get("reached", {}).get(name, -1) for name, each in loaded.items() if name not in self._clocks)

    def begin_as_before(self, record: Mapping[str, Any]) -> None:
        """Gives the integers that the code between the loops reads, such as the batches to skip, the values of the snapshot's process."""
        former = {name: each for name, each in record.get("constants", {}).items() if type(self._entry.get(name)) is int}
        variables.assign(self._frame, former)
        self._entry.update(former)
