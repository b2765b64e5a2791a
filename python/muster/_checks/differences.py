"""The elements in which replicas differ, whether a fault explains them, and which ranks are to blame."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import torch

from .._groups.spread import gather
from .digests import Tensors, checksum
from .peers import Split

if TYPE_CHECKING:
    from .peers import Report

FEW = 32  # elements of one tensor: a cache line of bf16
TENSORS_MAX = 16  # that are searched at once
BLOCKS = 256  # into which each step of the search cuts a range
FOLLOWED = 4  # ranges of a tensor that differs in more than FEW
UNTRAINED_ELEMENTS_MIN = 8  # in a smaller tensor, one element that differs may be a per-rank value
FARTHER = 4  # a side is to blame if it is this many times farther from the recomputed values than the other side
WRITES_MIN = 2  # if a rank has written a parameter this many more times than another rank, the script causes the difference
RECURRENCE_SHARE = 0.1  # of a difference, by which its values may vary when it recurs, since some kernels add in an order that varies


class Difference(NamedTuple):
    """The elements in which the first two sides of a split differ.

    indices: into the flattened tensor; only the first few if there are `many`
    values: of both sides, at these indices
    """

    split: Split
    indices: list[int]
    many: bool
    values: tuple[list[float], list[float]]


def locate(tensors: Tensors | None, splits: Sequence[Split], rank: int) -> list[Difference]:
    """Called by all ranks. The ranks narrow down ranges by digests, so only a few numbers leave the device."""
    flats = [flattened(tensors, split) if rank in (split.sides[0][0], split.sides[1][0]) else None for split in splits]
    ranges = [[range(split.elements)] for split in splits]
    many = [False] * len(splits)
    while any(len(each) > 1 for of in ranges for each in of):
        by_rank = gather([None if flat is None else _digests(flat, of) for flat, of in zip(flats, ranges)])
        for at, split in enumerate(splits):
            blocks = [block for each in ranges[at] for block in _blocks(each)]
            one, other = (by_rank[side[0]][at] for side in split.sides[:2])
            ranges[at] = [block for block, mine, theirs in zip(blocks, one, other) if mine != theirs]
            many[at] = many[at] or len(ranges[at]) > FEW
            ranges[at] = ranges[at][:FOLLOWED] if many[at] else ranges[at]
    indices = [[each.start for each in of] for of in ranges]
    by_rank = gather([None if flat is None else values_at(flat, of) for flat, of in zip(flats, indices)])
    return [
        Difference(split, indices[at], many[at], (by_rank[split.sides[0][0]][at], by_rank[split.sides[1][0]][at]))
        for at, split in enumerate(splits)
        if indices[at]
    ]


def flattened(tensors: Tensors | None, split: Split) -> torch.Tensor | None:
    """This rank's part of the tensor, in the order of the indices."""
    tensor = tensors.get(split.name) if tensors else None
    return None if tensor is None or tensor.numel() != split.elements else tensor.detach().reshape(-1)


def values_at(flat: torch.Tensor, indices: list[int]) -> list[float]:
    return [float(flat[index]) for index in indices]


def _blocks(whole: range) -> list[range]:
    size = -(-len(whole) // BLOCKS)
    return [whole[at : at + size] for at in range(0, len(whole), size)]


def _digests(flat: torch.Tensor, ranges: list[range]) -> list[int]:
    digests: list[Any] = [checksum(flat[block.start : block.stop]) for each in ranges for block in _blocks(each)]
    return torch.stack(digests).tolist() if digests else []


def candidates(splits: Sequence[Split]) -> list[Split]:
    """The splits whose elements are worth locating. Many tensors that were never synchronized differ on purpose."""
    synchronized = sorted((split for split in splits if split.synchronized), key=lambda split: bool(split.name.key))
    others = [split for split in splits if not split.synchronized]
    single = len(others) <= TENSORS_MAX and all(split.elements >= UNTRAINED_ELEMENTS_MIN and len(split.sides) == 2 for split in others)
    return synchronized[:TENSORS_MAX] + (others if single else [])


def written(splits: Sequence[Split], reports: Sequence[Report]) -> set[str]:
    """The parameters that the script keeps changing on only some ranks. A fault is no operation of PyTorch, so it is not counted.
    An optimizer that divides the parameters among the ranks writes most of them unevenly, which shows nothing."""
    counts: dict[str, set[int]] = {}
    for report in {id(report): report for report in reports}.values():
        for name, entry in report.items():
            if not name.key:
                counts.setdefault(name.parameter, set()).add(entry.writes)
    uneven = {parameter for parameter, each in counts.items() if max(each) - min(each) >= WRITES_MIN}
    return uneven & {split.name.parameter for split in splits} if 2 * len(uneven) <= len(counts) else set()


def recurs(first: Difference, again: Difference) -> bool:
    """Whether the same ranks have computed the same values again. A fault does not repeat itself, and a script does."""
    if first.split.name != again.split.name or sorted(first.split.sides) != sorted(again.split.sides):
        return False
    values = again.values if first.split.sides[0] == again.split.sides[0] else again.values[::-1]
    now = dict(zip(again.indices, zip(*values)))
    pairs = [(before, now[index]) for index, before in zip(first.indices, zip(*first.values)) if index in now]
    gap = sum(abs(one - other) for (one, other), _ in pairs)
    drift = sum(_distance(list(before), list(after)) for before, after in pairs)
    return 2 * len(pairs) > len(first.indices) and drift <= RECURRENCE_SHARE * gap < math.inf


def faults(splits: Sequence[Split], located: Sequence[Difference], trained: int, at_commit: bool) -> list[Difference]:
    """The differences that a fault explains better than the script does.

    trained: the number of parameters that have been seen to change
    at_commit: no code of the script has run since the step, such as an evaluation that swaps weights on one rank
    """
    synchronized = [each for each in located if each.split.synchronized]
    if synchronized and _is_fault([split for split in splits if split.synchronized], synchronized, trained, at_commit):
        return synchronized
    others = [each for each in located if not each.split.synchronized]  # frozen, or in the first steps
    return others if all(len(each.indices) == 1 and not each.many for each in others) else []


def _is_fault(splits: list[Split], located: list[Difference], trained: int, at_commit: bool) -> bool:
    """A fault changes few elements. An optimizer may spread it over its tensor, but not over most of the model."""
    parameters = len({split.name.parameter for split in splits})
    minorities = {tuple(split.minority()) for split in splits}
    one_rank = len(minorities) == 1 and len(minorities.pop()) == 1
    confined = 2 * parameters <= trained and (parameters == 1 or one_rank) and all(len(split.sides) == 2 for split in splits)
    if any(each.many for each in located):
        return confined and at_commit
    sparse = 2 * sum(len(each.indices) for each in located) <= sum(each.split.elements for each in located)
    return sparse or (confined and (at_commit or all(len(each.indices) == 1 for each in located)))


def minority(found: Sequence[Difference]) -> list[int]:
    """The ranks that are to blame for any of these differences."""
    return sorted({rank for each in found for rank in each.split.minority()})


def describe(found: Sequence[Difference], step: int) -> tuple[str, dict[str, str]]:
    """A sentence for the user, and the evidence."""
    first = next((each for each in found if each.split.minority()), found[0])
    others, suspects = first.split.sides[:2]
    count = f"more than {FEW}" if first.many else str(len(first.indices))
    evidence = {
        "tensor": str(first.split.name),
        "tensorIndex": str(first.indices[0]),
        "elements": count,
        "rank": str(suspects[0]),
        "value": repr(first.values[1][0]),
        "otherRank": str(others[0]),
        "otherValue": repr(first.values[0][0]),
    }
    who = "there is no majority"
    if first.split.minority():
        who = _ranks(minority(found)) + (" against the majority" if len(others) > len(suspects) else " changed outside an update")
    text = (
        f"Replicas differ after step {step} ({who}) in {count} of {first.split.elements} elements of {first.split.name}:"
        f" element {first.indices[0]} is {evidence['value']} on rank {suspects[0]} and {evidence['otherValue']} on rank {others[0]}"
    )
    return text, evidence


def _ranks(ranks: list[int]) -> str:
    return f"rank {ranks[0]}" if len(ranks) == 1 else "ranks " + ", ".join(map(str, ranks))


def clearest(found: Sequence[Difference]) -> Difference:
    """The difference that a recomputation decides best. A difference lasts in a parameter, and fades in the optimizer's averages."""
    return max(found, key=lambda each: (not each.split.name.key, _distance(*each.values)))


def wrong_side(difference: Difference, recomputed: dict[int, float]) -> int | None:
    """Returns 0 or 1; None if the recomputation is about as far from both sides. The sound side need not match exactly, because
    the other side's gradients have reached it.

    recomputed: by position in the difference's indices"""
    one, other = (_distance([values[at] for at in recomputed], list(recomputed.values())) for values in difference.values)
    if one > FARTHER * other:
        return 0
    return 1 if other > FARTHER * one else None


def _distance(values: list[float], recomputed: list[float]) -> float:
    distance = sum(abs(value - sound) for value, sound in zip(values, recomputed))
    return math.inf if math.isnan(distance) else distance
