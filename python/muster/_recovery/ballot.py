"""The vote in which the ranks of a stopped run agree on the point at which they end."""

from __future__ import annotations

from datetime import timedelta

import torch.distributed as dist

VOTE_SECONDS = 5.0
REFUSED = 0  # the vote of a rank that cannot end at a point


def agree(vote: int, store: tuple[str, int], generation: int, rank: int, size: int) -> int:
    """The highest vote of all ranks, or REFUSED if a rank has refused. Opens its own connection to the store."""
    ballot = dist.TCPStore(*store, timeout=timedelta(seconds=VOTE_SECONDS))
    key = f"muster/stop/{generation}/"
    ballot.set(f"{key}{rank}", str(vote))
    if ballot.add(key + "count", 1) == size:  # the last rank to vote counts the votes
        votes = [int(ballot.get(f"{key}{number}")) for number in range(size)]
        ballot.set(key + "last", str(REFUSED if REFUSED in votes else max(votes)))
    return REFUSED if vote == REFUSED else int(ballot.get(key + "last"))
