"""Questions to all ranks that cost each of them a few numbers, however many they are."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from typing import Any

import torch
import torch.distributed as dist

from .transfer import received, there

ABSENT = -(1 << 62)  # below every number that a rank contributes to a maximum
PRIME = (1 << 47) - 115  # so that the residues of 65,536 ranks add up within 63 bits


def highest(numbers: Sequence[int]) -> list[int]:
    """Called by all ranks: the maximum at each position."""
    return _reduced(numbers, dist.ReduceOp.MAX)


def differ(values: Sequence[Any]) -> list[bool]:
    """Called by all ranks: at each position, whether two of them have different plain values. None is not compared."""
    own = [ABSENT if value is None else sign * hashed(value) for value in values for sign in (1, -1)]
    found = highest(own)
    return [high not in (ABSENT, -low) for high, low in zip(found[::2], found[1::2])]


def sets_agree(labels: Sequence[int], rank: int, value: Any, objects: bool = False) -> bool:
    """Called by all ranks: whether those with the same label have the same plain value, and none objects."""
    total, objections = _reduced([checksum([(weight(labels, rank), (labels[rank], value))]), objects], dist.ReduceOp.SUM)
    return total % PRIME == 0 and not objections


def weight(labels: Sequence[int], rank: int) -> int:
    """The weights of the ranks with one label add up to zero."""
    label = labels[rank]
    return 1 - labels.count(label) if labels.index(label) == rank else 1


def checksum(weighted: Iterable[tuple[int, Any]]) -> int:
    """The sum over all ranks is a multiple of `PRIME` if each set agrees, and otherwise with a chance of 1 in `PRIME`.

    weighted: for each set of this rank, its weight and its value. The value names the set, or two differences could cancel"""
    return sum(factor * hashed(value) for factor, value in weighted) % PRIME


def hashed(value: Any) -> int:
    """56 bits of a plain value."""
    return int.from_bytes(hashlib.blake2b(repr(value).encode(), digest_size=7).digest(), "big")


def _reduced(numbers: Sequence[int], operation: Any) -> list[int]:
    if not (numbers and dist.is_initialized()):
        return list(numbers)
    tensor = torch.tensor(numbers, dtype=torch.int64, device="cpu").to(there(), non_blocking=True)
    dist.all_reduce(tensor, operation)
    received()
    return list(tensor.tolist())
