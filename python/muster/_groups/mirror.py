"""Each rank sends a few bytes to one rank of another host, where they outlive its own host."""

from __future__ import annotations

import contextlib
import struct

import torch
import torch.distributed as dist

from .._tensors.memory import view_of
from .._tensors.readback import Reading
from .signing import AuthenticationError, sign, verify
from .transfer import received, there

LENGTH = struct.Struct("<q")  # of a message, with this header
SPARE_BYTES = 256


def keepers(host_of: list[int]) -> list[int]:
    """By rank, the rank that keeps its bytes: the one at the same place on the next host, if that has so many."""
    hosts: dict[int, list[int]] = {}
    for rank, host in enumerate(host_of):
        hosts.setdefault(host, []).append(rank)
    ring = list(hosts.values())
    pairs = zip(ring, ring[1:] + ring[:1])
    found = {rank: following[place % len(following)] for ranks, following in pairs for place, rank in enumerate(ranks)}
    return [found[rank] for rank in range(len(host_of))]


def next_room(room: int, length: int) -> int:
    """The size of the next round, which both ends derive from this one. It shrinks slowly, since long messages tend to recur."""
    return max(length + length // 8 + SPARE_BYTES, room - room // 64)


class Mirror:
    """This rank's two neighbors in a group on several hosts. The cost does not grow with the number of ranks.

    A message takes one round of a size that both ends know. Only one that has outgrown it takes a second.
    """

    def __init__(self, rank: int, host_of: list[int]) -> None:
        by_rank = keepers(host_of)
        self._keeper = by_rank[rank]
        self._room = LENGTH.size
        self._rooms = {sender: LENGTH.size for sender, keeper in enumerate(by_rank) if keeper == rank}
        self._message = b""
        self._arriving: dict[int, Reading | torch.Tensor] = {}

    def begin(self, content: bytes) -> bool:
        """Called by all ranks; it does not wait for a GPU. Returns whether all of the content is on its way."""
        signed = sign(content)
        self._message = LENGTH.pack(LENGTH.size + len(signed)) + signed
        self._arriving = self._pass_on(self._message[: self._room].ljust(self._room, b"\0"), self._rooms)
        return len(self._message) <= self._room

    def finish(self) -> list[bytes]:
        """Called by all ranks, once the first round is known to be valid. Returns what this one is to keep."""
        if not self._message:
            return []
        messages = {sender: _bytes(each) for sender, each in self._arriving.items()}
        lengths = {sender: _length(message) for sender, message in messages.items()}
        missing = {sender: lengths[sender] - room for sender, room in self._rooms.items() if lengths[sender] > room}
        if missing or len(self._message) > self._room:
            rests = self._pass_on(self._message[self._room :], missing)
            received()
            for sender, rest in rests.items():
                messages[sender] += _bytes(rest)
        self._room = next_room(self._room, len(self._message))
        self._rooms = {sender: next_room(room, lengths[sender]) for sender, room in self._rooms.items()}
        self._message, self._arriving = b"", {}
        return list(map(_content, messages.values()))

    def salvage(self) -> list[bytes]:
        """Instead of `finish`, after an abort: the contents that have arrived intact."""
        found = []
        for each in self._arriving.values():
            with contextlib.suppress(AuthenticationError):
                found.append(_content(_bytes(each)))
        return found

    def _pass_on(self, own: bytes, sizes: dict[int, int]) -> dict[int, Reading | torch.Tensor]:
        device = there()
        rooms = {sender: torch.empty(size, dtype=torch.uint8, device=device) for sender, size in sizes.items()}
        operations = [dist.P2POp(dist.irecv, room, sender) for sender, room in rooms.items()]
        if own:
            sent = torch.frombuffer(bytearray(own), dtype=torch.uint8)
            if device.type == "cuda":  # a copy from pageable memory may wait for the stream
                sent = sent.pin_memory().to(device, non_blocking=True)
            operations.append(dist.P2POp(dist.isend, sent, self._keeper))
        for work in dist.batch_isend_irecv(operations):
            work.wait()
        return {sender: Reading(room) if room.is_cuda else room for sender, room in rooms.items()}


def _bytes(arriving: Reading | torch.Tensor) -> bytes:
    tensor = arriving.get() if isinstance(arriving, Reading) else arriving
    return bytes(view_of(tensor))


def _length(message: bytes) -> int:
    return int(LENGTH.unpack_from(message)[0])


def _content(message: bytes) -> bytes:
    return verify(message[LENGTH.size : _length(message)])
