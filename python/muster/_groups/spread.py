"""A state from one rank to all others, over the process group."""

from __future__ import annotations

import ctypes
import hashlib
import pickle
from typing import Any

import torch
import torch.distributed as dist

from .._tensors.skeleton import leaves
from .signing import sign, verify
from .transfer import broadcast, received, there

SHORT = 1024  # bytes


def spread(rest: Any, found: Any, source: int) -> tuple[Any, dict[str, torch.Tensor]]:
    """Called by all ranks; rest and found count on that of `source` only, and are returned by all."""
    sends = dist.get_rank() == source
    rest = spread_object(rest, source)
    places = [place for _, place in leaves(rest)]  # in the same order everywhere
    if not sends:
        found = {place.name: place.empty() for place in places}
    broadcast([found[place.name] for place in places], source)
    return rest, found


def _bytes(told: Any) -> torch.Tensor:
    """PyTorch has the same for objects, which needs NumPy and authenticates nothing."""
    return _tensor(sign(pickle.dumps(told)))


def _object(raw: torch.Tensor) -> Any:
    return pickle.loads(verify(_content(raw)))


def signed(pickled: torch.Tensor) -> torch.Tensor:
    """A pickle in a tensor of bytes, as it is sent to another rank."""
    return _tensor(sign(_content(pickled)))


def verified(received: torch.Tensor) -> torch.Tensor:
    """The inverse of `signed`; raises AuthenticationError."""
    return _tensor(verify(_content(received)))


def _tensor(content: bytes) -> torch.Tensor:
    return torch.frombuffer(bytearray(content), dtype=torch.uint8)


def _content(raw: torch.Tensor) -> bytes:
    raw = raw.cpu().contiguous()
    return ctypes.string_at(raw.data_ptr(), raw.numel())


def spread_object(told: Any, source: int) -> Any:
    """Called by all ranks: what `source` tells."""
    own = _bytes(told if dist.get_rank() == source else None).to(there())
    size = torch.tensor([own.numel()], device=there())
    dist.broadcast(size, source)
    received()
    raw = own if dist.get_rank() == source else own.new_empty(int(size))
    dist.broadcast(raw, source)
    received()
    return _object(raw)


def gather(told: Any) -> list[Any]:
    """What each rank tells, by rank. Most of it is short, and goes in one message."""
    if not dist.is_initialized():
        return [told]
    own = _bytes(told)
    length = torch.tensor([own.numel()]).view(torch.uint8)
    heard = _gather_bytes(torch.cat([length, own[:SHORT]]), len(length) + SHORT)
    sizes = [int(raw[: len(length)].view(torch.int64)) for raw in heard]
    parts = [[raw[len(length) :]] for raw in heard]
    if max(sizes) > SHORT:
        for part, more in zip(parts, _gather_bytes(own[SHORT:], max(sizes) - SHORT)):
            part.append(more)
    return [_object(torch.cat(part)[:size]) for part, size in zip(parts, sizes)]


def gather_alike(told: Any) -> list[Any]:
    """As `gather`, for a large value that many ranks share. It travels once, and these ranks have one object in the result."""
    prints = gather(fingerprint(told))
    first: dict[bytes, int] = {}
    for rank, each in enumerate(prints):
        first.setdefault(each, rank)
    if 2 * len(first) > len(prints):
        return gather(told)
    values = {each: spread_object(told, rank) for each, rank in first.items()}
    return [values[each] for each in prints]


def fingerprint(value: Any) -> bytes:
    """Of plain values."""
    return hashlib.blake2b(repr(value).encode(), digest_size=16).digest()


def _gather_bytes(own: torch.Tensor, room: int) -> list[torch.Tensor]:
    padded = own.new_zeros(room, device=there())
    padded[: own.numel()] = own
    heard = [torch.empty_like(padded) for _ in range(dist.get_world_size())]
    dist.all_gather(heard, padded)
    received()
    return list(torch.stack(heard).cpu())
