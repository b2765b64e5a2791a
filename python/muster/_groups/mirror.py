"""Each rank sends a few bytes to one rank of another host, where they outlive its own host."""

from __future__ import annotations

import ctypes

import torch
import torch.distributed as dist

from .._tensors import readback
from .signing import sign, verify
from .transfer import received, there


def keepers(host_of: list[int]) -> list[int]:
    """By rank, the rank that keeps its bytes: the one at the same place on the next host, if that has so many."""
    hosts: dict[int, list[int]] = {}
    for rank, host in enumerate(host_of):
        hosts.setdefault(host, []).append(rank)
    ring = list(hosts.values())
    pairs = zip(ring, ring[1:] + ring[:1])
    found = {rank: following[place % len(following)] for ranks, following in pairs for place, rank in enumerate(ranks)}
    return [found[rank] for rank in range(len(host_of))]


class Mirror:
    """This rank's two neighbors in a group on several hosts. The cost does not grow with the number of ranks."""

    def __init__(self, rank: int, host_of: list[int]) -> None:
        by_rank = keepers(host_of)
        self._keeper = by_rank[rank]
        self._senders = [sender for sender, keeper in enumerate(by_rank) if keeper == rank]

    def exchange(self, content: bytes) -> list[bytes]:
        """Called by all ranks. Returns what this one is to keep."""
        signed = torch.frombuffer(bytearray(sign(content)), dtype=torch.uint8)
        sizes = self._pass_on(torch.tensor([len(signed)]), [1] * len(self._senders))
        kept = self._pass_on(signed, [int(size) for size in sizes])
        return [verify(ctypes.string_at(each.data_ptr(), len(each))) for each in kept]

    def _pass_on(self, own: torch.Tensor, sizes: list[int]) -> list[torch.Tensor]:
        own = own.to(there(), non_blocking=True)
        rooms = [own.new_empty(size) for size in sizes]
        receives = [dist.P2POp(dist.irecv, room, sender) for room, sender in zip(rooms, self._senders)]
        for work in dist.batch_isend_irecv([*receives, dist.P2POp(dist.isend, own, self._keeper)]):
            work.wait()
        for room in rooms:
            readback.begin(room)
        received()
        return list(map(readback.read, rooms))
