"""Digests that ranks leave in their host's memory, for comparisons when there is no group: the other rank is dead, or the
job is ending."""

from __future__ import annotations

import collections
import contextlib
import marshal
import os
import zlib
from typing import Any

from .digests import Name, Piece
from .peers import Peers

KEPT = 4  # of its own notes, since another rank's newest may be a few steps old
CRC_BYTES = 4


class DigestNotes:
    """The digest notes of one rank in one group.

    token: the same on the ranks of this group, and on no others
    """

    def __init__(self, folder: str, token: bytes, rank: int) -> None:
        self._folder, self._token, self.rank = folder, token, rank
        self._own: collections.deque[tuple[tuple[int, bool], dict[Piece, int]]] = collections.deque(maxlen=KEPT)

    def _path(self, rank: int) -> str:
        return os.path.join(self._folder, f"digests-{rank}")

    def write(self, step: int, digests: dict[Piece, int], left: bool = False) -> None:
        """Replaces this rank's note.

        left: the digests are from after the step's tail"""
        self._own.append(((step, left), digests))
        content = marshal.dumps((self._token, (step, left), {tuple(piece.name): digest for piece, digest in digests.items()}))
        with contextlib.suppress(OSError):  # training does not depend on it
            file = os.open(self._path(self.rank), os.O_CREAT | os.O_WRONLY, 0o600)
            try:
                os.write(file, _crc(content) + len(content).to_bytes(8, "big") + content)
            finally:
                os.close(file)

    def _read(self, rank: int) -> Any:
        try:
            with open(self._path(rank), "rb") as file:
                crc, content = file.read(CRC_BYTES), file.read(min(int.from_bytes(file.read(8), "big"), 1 << 30))
        except OSError:
            return None, None, {}
        return marshal.loads(content) if content and crc == _crc(content) else (None, None, {})

    def difference(self, peers: Peers, sound_step: int) -> tuple[str, dict[str, str]] | None:
        """A sentence and the evidence, if a peer has noted another digest. Digests do not tell how many elements differ,
        so only a difference in one synchronized parameter among several counts."""
        own = {moment: digests for moment, digests in self._own if moment[0] > sound_step}
        trained = {name.parameter for name in peers.moved if not name.key}
        for rank in range(peers.world_size) if own and len(trained) > 1 else ():
            token, moment, theirs = self._read(rank)
            if token != self._token or moment not in own:
                continue
            names = [piece.name for piece, digest in own[moment].items() if theirs.get(piece.name, digest) != digest]
            names = [name for name in names if self._are_peers(peers, name, rank)]
            if len({name.parameter for name in names}) == 1 and names[0].parameter in trained:
                text = f"Replicas differ after step {moment[0]}: ranks {self.rank} and {rank} recorded different digests of {names[0]}"
                return text, {"tensor": str(names[0]), "rank": str(self.rank), "otherRank": str(rank)}
        return None

    def _are_peers(self, peers: Peers, name: Name, rank: int) -> bool:
        return name in peers.labels and peers.labels[name][rank] == peers.labels[name][self.rank]


def _crc(content: bytes) -> bytes:
    return zlib.crc32(content).to_bytes(CRC_BYTES, "big")
