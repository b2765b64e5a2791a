"""Tells the values that a recovery logs again from new ones. Pure.

The script's step alone is not enough: it may be absent, count epochs, or begin at 0 again after a resume. So a value is a
repetition if both the script's step and Muster's step are as the first time. Where Muster's step is unknown, an equal value counts too.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple


class Row(NamedTuple):
    """One call of a logger.

    step: Muster's step; 0 if it is not known
    label: the script's step, if it gives one
    values: by key; None for a value that is neither a number nor text
    mark: what the library needs to find the row in its own store
    """

    step: int
    attempt: str
    label: Any
    values: dict[str, Any]
    mark: Any


class Repeats:
    """Each earlier value is repeated at most once."""

    def __init__(self, rows: Iterable[Row]) -> None:
        self._rows: dict[tuple[str, Any], dict[int, list[Row]]] = {}
        self.add_older(list(rows))

    def add_older(self, rows: Sequence[Row]) -> None:
        """rows: the oldest first"""
        for row in reversed(rows):
            for key in row.values:
                self._rows.setdefault((key, row.label), {}).setdefault(row.step, []).insert(0, row)

    def take(self, key: str, label: Any, step: int, value: Any) -> Row | None:
        """The row in which the value was first logged."""
        by_step = self._rows.get((key, label))
        if not by_step:
            return None
        if step and by_step.get(step):
            return by_step[step].pop(0)
        is_any_value = label is not None and not step
        for rows in (by_step[each] for each in sorted(by_step)) if label is not None or not step else [by_step.get(0, [])]:
            for index, row in enumerate(rows):
                if is_any_value or row.values[key] == value:
                    return rows.pop(index)
        return None


def of_last_training(newest_first: Iterable[Row], from_step: int = 0) -> Iterator[Row]:
    """The rows that can be repeated, the newest first. Where the step decreases within an attempt, a new training has begun.

    from_step: rows of earlier steps are not needed"""
    later = None
    for row in newest_first:
        if 0 < row.step < from_step or (later and row.attempt == later.attempt and row.step > later.step):
            return
        yield row
        later = row
