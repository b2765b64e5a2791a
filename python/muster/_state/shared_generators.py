"""Default generators that are equal on all ranks, for a rank without a record of its own: it has joined, or its host was lost.

A script may rely on equal draws, as in `randperm(n)[rank::world_size]` or LayerDrop. With its initial state, such a rank would
disagree with the ranks that continue. With another rank's state of a generator that is not shared, it would repeat that rank's draws.
"""

from __future__ import annotations

import hashlib
import pickle
from collections.abc import Sequence
from typing import NamedTuple

from .._groups.spread import gather, spread_object
from . import records
from .rng import GPUS, ORIGIN, Defaults


class Report(NamedTuple):
    """One rank's digests of its generators' states, by generator.

    first_rank, first: before the first step of the history that this rank continues; -1 and empty if its record does not tell
    now: as the script has left them before the first step of this group
    restored: from this rank's record; empty without one
    """

    first_rank: int
    first: dict[str, bytes]
    now: dict[str, bytes]
    restored: dict[str, bytes]


def names(reports: Sequence[Report], former_world_size: int) -> list[str]:
    """Equal records alone are no proof: they may all be from one host or tensor-parallel group, which has a seed of its own.

    Nor are equal seeds, if only one record of several is left: the script may have seeded each rank at step 0."""
    recorded = [each for each in reports if each.restored]
    began_as_several = len({each.first_rank for each in reports}) > 1

    def is_shared(name: str) -> bool:
        is_seeded_alike = _are_equal([each.now for each in reports], name)
        began_alike = _are_equal([each.first for each in reports], name) and (began_as_several or is_seeded_alike)
        has_converged = len({each.first.get(name) for each in recorded}) > 1
        return began_alike or has_converged or (is_seeded_alike and len(recorded) >= min(2, former_world_size))

    return [name for name in recorded[0].restored if _are_equal([each.restored for each in recorded], name) and is_shared(name)]


def note_origin(defaults: Defaults, restored: bytes | None, rank: int) -> None:
    """Before a group's first step: how the generators began that this rank continues with."""
    defaults.origin = pickle.loads(restored).get(ORIGIN) if restored else (rank, _digests(defaults.pickled()))


def continued(defaults: Defaults, restored: bytes | None, former_world_size: int) -> tuple[bytes, list[str]]:
    """Called by all ranks, of which at least one has a record. Returns this rank's state, and the names of the shared generators."""
    first_rank, first = defaults.origin or (-1, {})
    now = defaults.pickled()
    reports = gather(Report(first_rank, first, _digests(now), _digests(restored) if restored else {}))
    shared = names(reports, former_world_size)
    if not shared:
        return restored or now, []
    source = pickle.loads(spread_object(restored, next(rank for rank, each in enumerate(reports) if each.restored)))
    return restored or records.dumps({**pickle.loads(now), **{name: source[name] for name in shared}}), shared


def _are_equal(states: Sequence[dict[str, bytes]], name: str) -> bool:
    return name in states[0] and len({each.get(name) for each in states}) == 1


def _digests(pickled: bytes) -> dict[str, bytes]:
    states = {name: state for name, state in pickle.loads(pickled).items() if name not in (ORIGIN, GPUS)}
    return {name: hashlib.blake2b(records.dumps(state), digest_size=8).digest() for name, state in states.items()}
