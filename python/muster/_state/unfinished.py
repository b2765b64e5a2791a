"""What to do if the other ranks have committed a step whose end a failed rank has not run. Pure: all ranks come to the same answer.

Its record restores objects, but not a file that it was writing, nor a change that neither it nor another rank has made before.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .rankplan import LostError, Note
from .records import Record


class LateCode(NamedTuple):
    """Code of the script that runs between a step's last backward pass and its commit.

    is_conditional: it may do in one step, or on one rank, what it does nowhere else
    """

    name: str
    is_conditional: bool


class Report(NamedTuple):
    """What one rank reports about the unfinished step.

    noted: the ranks and generations of the step's uncommitted records that ranks of its host have written
    """

    code: list[LateCode]
    noted: set[tuple[int, int]]


def ranks(now: dict[int, Record]) -> set[int]:
    """The ranks that are not known to have committed the step of these records."""
    world_size = next(iter(now.values())).world_size
    return {rank for rank in range(world_size) if rank not in now or not now[rank].committed}


def judge(now: dict[int, Record], reports: Sequence[Report], rolls_back: bool, is_saved: bool) -> Note | None:
    """Returns a line for the user, if any. Raises LostError if a snapshot is safer.

    A lost host leaves no trace of how far its ranks have come. Most have finished the step, so they cause no rollback.

    is_saved: the records are from a snapshot or checkpoint, which need not have those of other hosts"""
    first = next(iter(now.values()))
    noted = {each for report in reports for each in report.noted}
    code = sorted({each for report in reports for each in report.code})
    conditional = [each for each in code if each.is_conditional]
    failed = [rank for rank in sorted(ranks(now)) if (rank, first.generation) in noted]
    if failed and conditional and rolls_back:
        raise LostError(f"rank {failed[0]} failed in step {first.step} before it had finished {_named(conditional)}")
    if failed and code:
        text = f"rank {failed[0]} failed in step {first.step} and may not have finished {_named(code)}, which is not repeated for that step"
        return Note(text, is_doubt=bool(conditional))
    if conditional and not is_saved:
        return Note(f"the ranks of a lost host may not have finished {_named(conditional)} in step {first.step}, which is not repeated")
    return None


def _named(code: Sequence[LateCode]) -> str:
    return ", ".join(f"`{each.name}`" for each in code)
