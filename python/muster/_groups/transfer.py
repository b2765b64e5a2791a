"""Tensors from the ranks that hold them straight into those of the ranks that lack them.

A transfer needs memory for a few chunks, whatever the size of the state and the number of ranks. It either returns with
all tensors written or raises; after an error the receiver's tensors are partly written and must not be used.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .._tensors.coalescing import batches, elements, join_into, split_into
from .._tensors.tensors import as_bytes
from .completion import arrived
from .shared_slots import SharedSlots

CHUNK_BYTES = 8 << 20
SHARED_BYTES_MIN = 1 << 20  # for less, mapping shared memory costs more than a socket
PEERS_MAX = 4  # that a rank exchanges chunks with at once


class Route(NamedTuple):
    """From a holder to a rank that gets its tensors from `shares` holders."""

    source: int
    to: int
    share: int = 0
    shares: int = 1

    def chunks(self, single: list[torch.Tensor], striped: list[torch.Tensor]) -> list[list[torch.Tensor]]:
        """What travels this way.

        single: all come from the first holder
        striped: are equal on all holders, which send their chunks in turn"""
        return (_chunks(single) if self.share == 0 else []) + _chunks(striped)[self.share :: self.shares]


def routes_to(to: int, first: int, holders: Sequence[int]) -> list[Route]:
    """From `first` and some of the other holders; different receivers choose different ones."""
    others = [rank for rank in holders if rank != first]
    sources = [first, *(others[(to * PEERS_MAX + i) % len(others)] for i in range(min(len(others), PEERS_MAX - 1)))]
    return [Route(source, to, share, len(sources)) for share, source in enumerate(sources)]


def there() -> torch.device:
    """Where messages have to be: NCCL takes tensors of GPUs only."""
    backend = str(dist.get_backend())
    if backend == "undefined":  # the script has left the choice to PyTorch
        backend = dist.get_backend_config()
    return torch.device("cuda" if backend in ("nccl", "cuda:nccl") else "cpu")


def received() -> None:
    """Returns once what this rank has received may be read."""
    if there().type == "cuda":
        arrived()


@torch.no_grad()
def move(routes: list[Route], chunks_of: Callable[[Route], list[list[torch.Tensor]]]) -> None:
    """Called with the same routes by all ranks that are on one of them.

    chunks_of: this rank's end of a route; both ends have the same types and shapes"""
    here = dist.get_rank()
    for wave in _waves(routes):
        ends = [_End(route, chunks_of(route)) for route in wave if here in (route.source, route.to)]
        for index in range(max((len(end.chunks) for end in ends), default=0)):
            busy = [end for end in ends if index < len(end.chunks)]
            for work in [work for end in busy for work in end.start(index)]:
                work.wait()
            received()
            for end in busy:
                end.finish(index)


@torch.no_grad()
def broadcast(tensors: list[torch.Tensor], source: int, takes: bool = True) -> None:
    """Called by all ranks.

    takes: false on a rank that only passes chunks on; its tensors just tell their types and shapes"""
    sends, staging = dist.get_rank() == source, _Staging()
    for chunk in _chunks(tensors):
        direct = _is_direct(chunk) and (sends or takes)
        flat = chunk[0] if direct else staging.room(chunk)
        if sends and not direct:
            join_into(flat, chunk)
        dist.broadcast(as_bytes(flat), source)  # whatever its type: networks know few
        received()
        if takes and not sends and not direct:
            split_into(chunk, flat)


def _waves(routes: list[Route]) -> list[list[Route]]:
    """All ranks work through them in the same order, so none waits for a rank that waits for it."""
    waves: list[tuple[list[Route], collections.Counter[int]]] = []
    for route in routes:
        wave = next((wave for wave in waves if max(wave[1][route.source], wave[1][route.to]) < PEERS_MAX), None)
        if wave is None:
            wave = [], collections.Counter()
            waves.append(wave)
        wave[0].append(route)
        wave[1].update((route.source, route.to))
    return [wave for wave, _ in waves]


class _End:
    """This rank's end of a route.

    In shared memory, chunks alternate between two slots, and both ends exchange a token for each. The holder's token
    means that the chunk is written; the receiver's, that it has read the chunk before. So both copy at the same time,
    and the death of either is an error of the process group.
    """

    def __init__(self, route: Route, chunks: list[list[torch.Tensor]]) -> None:
        self.chunks = chunks
        self._sends = dist.get_rank() == route.source
        self._peer = route.to if self._sends else route.source
        self._staging = _Staging()
        self._tokens = torch.zeros(1), torch.zeros(1)
        self._slots = None
        if there().type == "cpu" and sum(map(_size, chunks)) >= SHARED_BYTES_MIN:
            self._slots = (SharedSlots.offer if self._sends else SharedSlots.accept)(self._peer, max(map(_size, chunks)))

    def start(self, index: int) -> list[Any]:
        chunk = self.chunks[index]
        direct = not self._slots and _is_direct(chunk)
        flat = chunk[0] if direct else self._room(index)
        if self._sends and not direct:
            join_into(flat, chunk)
        if self._slots:
            return [dist.irecv(self._tokens[0], self._peer), dist.isend(self._tokens[1], self._peer)]
        return [(dist.isend if self._sends else dist.irecv)(as_bytes(flat), self._peer)]

    def finish(self, index: int) -> None:
        chunk = self.chunks[index]
        if not self._sends and (self._slots or not _is_direct(chunk)):
            split_into(chunk, self._room(index))

    def _room(self, index: int) -> torch.Tensor:
        chunk = self.chunks[index]
        return self._slots.slot(index)[: _size(chunk)].view(chunk[0].dtype) if self._slots else self._staging.room(chunk)


class _Staging:
    """One buffer for all chunks that cannot travel from where they are."""

    def __init__(self) -> None:
        self._bytes = torch.empty(0, dtype=torch.uint8)

    def room(self, chunk: list[torch.Tensor]) -> torch.Tensor:
        if self._bytes.numel() < _size(chunk):
            self._bytes = torch.empty(_size(chunk), dtype=torch.uint8, device=there())
        return self._bytes[: _size(chunk)].view(chunk[0].dtype)


def _is_direct(chunk: list[torch.Tensor]) -> bool:
    device = chunk[0].device
    own = device.type == there().type and (device.type == "cpu" or device.index == torch.cuda.current_device())
    return len(chunk) == 1 and own and chunk[0].is_contiguous() and not (chunk[0].is_conj() or chunk[0].is_neg())


def _size(chunk: list[torch.Tensor]) -> int:
    return elements(chunk) * chunk[0].element_size()


def _chunks(tensors: list[torch.Tensor]) -> list[list[torch.Tensor]]:
    """Views. They depend only on types and shapes, not on strides or devices."""
    by_type = sorted(tensors, key=lambda tensor: str(tensor.dtype))
    return list(batches((piece for tensor in by_type if tensor.numel() for piece in _pieces(tensor)), CHUNK_BYTES))


def _pieces(tensor: torch.Tensor) -> Iterator[torch.Tensor]:
    size = _size([tensor])
    if size <= CHUNK_BYTES:
        yield tensor
    elif size // len(tensor) > CHUNK_BYTES:
        for row in tensor.unbind():
            yield from _pieces(row)
    else:
        yield from tensor.split(CHUNK_BYTES // (size // len(tensor)))
