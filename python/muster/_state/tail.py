"""Whether the tail of a step, which logs, evaluates or saves after the commit, has to run again. Pure: all ranks come to
the same answer.

A rank records its state at the commit and again at the end of the tail, and keeps both until the next commit. So the end
of a tail needs no barrier: a recovery uses the later state if every rank has reached it, and otherwise the earlier one.
"""

from __future__ import annotations

import enum
from typing import NamedTuple

from .rankplan import LostError
from .records import Record


class Stage(enum.Enum):
    """Where the objects that a process holds are within their step."""

    PENDING = enum.auto()  # at the commit, and a tail follows
    UNDOABLE = enum.auto()  # after the tail, and they can be put back to the commit
    DONE = enum.auto()  # after the tail, or the step has none


class Report(NamedTuple):
    """stage: None if the rank does not hold the step
    seen: the records of the step that it can read, without their values"""

    stage: Stage | None
    seen: list[Record]


def is_pending(reports: list[Report]) -> bool:
    """Raises LostError if the tail has to run again, and a rank cannot undo what it did there."""
    seen = [record for report in reports for record in report.seen]
    generation = max((record.generation for record in seen), default=0)
    seen = [record for record in seen if record.generation == generation]
    stages = {report.stage for report in reports}
    if Stage.PENDING not in stages and (not any(record.tail for record in seen) or all_done(seen)):
        return False
    if Stage.DONE not in stages:
        return True
    if Stage.PENDING in stages or {record.rank for record in seen if record.tail} - _done(seen):
        raise LostError("the work after the last update was cut short, and has changed parameters on some ranks")
    return False  # of the ranks of a lost host nothing is known


def all_done(seen: list[Record]) -> bool:
    """seen: of one step and generation"""
    return bool(seen) and len(_done(seen)) == seen[0].world_size


def _done(seen: list[Record]) -> set[int]:
    return {record.rank for record in seen if record.committed and not record.tail}


def at_stage(seen: list[Record], step: int, pending: bool) -> list[Record]:
    """Leaves out the records of this step that are from the other side of its tail."""
    with_tail = {record.generation for record in seen if record.step == step and record.tail}

    def fits(record: Record) -> bool:
        if record.committed:
            return record.tail == pending
        return pending or record.generation not in with_tail

    return [record for record in seen if record.step != step or fits(record)]
