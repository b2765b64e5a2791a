"""How replicas are compared: by a reduction of a few numbers, whatever the number of ranks."""

from __future__ import annotations

from typing import NamedTuple

import torch
import torch.distributed as dist

from .._groups.reductions import ABSENT, PRIME, checksum, hashed, weight
from .._overhead.budget import budget
from .._tensors import readback
from .digests import Name, Piece
from .peers import Peers

SLOTS_MAX = 64  # hash slots; more sets of peers share one sum, which takes a second collective


class Pace(NamedTuple):
    """The pace that a rank asks for, or that all ranks agree on. All values are in steps.

    intervals: between the snapshots of a rank. An exchange keeps only the shortest and the longest
    gap: until the next exchange
    stride: between two notes of a small state, or two slices of a large one
    norm_stride: between two measurements of the gradients
    """

    intervals: frozenset[int]
    gap: int
    stride: int
    norm_stride: int = 1


class Participant:
    """This rank's part in the exchanges, until the peers change. Each set of peers has a hash slot for its highest and lowest hash.

    compared: as `Peers.of`
    """

    def __init__(self, peers: Peers, rank: int) -> None:
        self.compared: dict[Name, int] = peers.of(rank)
        sets = [(at, label) for at, labels in enumerate(peers.groupings) for label in peers.sets(labels)]
        self.is_summed = len(sets) > SLOTS_MAX
        self.slots = 0 if self.is_summed else len(sets)
        self.slot_of = {at: slot for slot, (at, label) in enumerate(sets) if peers.groupings[at][rank] == label}
        self.weights = {slot: weight(peers.groupings[at], rank) for at, slot in self.slot_of.items()}

    def hashes(self, digests: dict[Piece, int]) -> dict[int, int]:
        """This rank's hashes, by hash slot."""
        parts: dict[int, list[tuple[str, str, float, int]]] = {slot: [] for slot in self.slot_of.values()}
        for piece, digest in digests.items():
            if piece.name in self.compared:
                parts[self.slot_of[self.compared[piece.name]]].append((*piece.name, piece.begin, digest))
        return {slot: hashed(sorted(part)) for slot, part in parts.items()}


class Exchange:
    """All ranks begin an exchange together. The constructor waits neither for a GPU nor for the other ranks."""

    def __init__(self, participant: Participant, digests: dict[Piece, int], pace: Pace, device: torch.device) -> None:
        self.digests = digests
        is_new = any(piece.name not in participant.compared for piece in digests)
        longest, shortest = max(pace.intervals, default=ABSENT), min(pace.intervals, default=-ABSENT)
        head = [longest, -shortest, -pace.gap, pace.stride, pace.norm_stride, is_new]
        values = head + [ABSENT] * (2 * participant.slots)
        hashes = participant.hashes(digests).items()
        self._sum = None
        if participant.is_summed:
            share = checksum((participant.weights[slot], (slot, value)) for slot, value in hashes)
            self._sum = torch.tensor([share], dtype=torch.int64).to(device, non_blocking=True)
            dist.all_reduce(self._sum)
            readback.begin(self._sum)
        else:
            for slot, value in hashes:
                values[len(head) + 2 * slot : len(head) + 2 * slot + 2] = value, -value
        self._highest = torch.tensor(values, dtype=torch.int64).to(device, non_blocking=True)
        self._work = dist.all_reduce(self._highest, dist.ReduceOp.MAX, async_op=device.type == "cpu")
        readback.begin(self._highest)

    def wait(self) -> None:
        """Waits for the collective if it runs on the CPU."""
        work, self._work = self._work, None
        if work is not None:
            with budget.awaiting_peers():
                work.wait()

    def result(self) -> tuple[Pace, bool]:
        """Called once the collective has arrived. The flag says that all peers agree, and that no rank has a new tensor."""
        self.wait()
        longest, shortest, gap, stride, norm_stride, is_new, *hashes = readback.read(self._highest).tolist()
        intervals = frozenset() if longest == ABSENT else frozenset((longest, -shortest))
        differ = any(map(sum, zip(hashes[::2], hashes[1::2]))) if self._sum is None else int(readback.read(self._sum)) % PRIME
        return Pace(intervals, -gap, stride, norm_stride), not is_new and not differ
