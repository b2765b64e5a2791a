"""A state from one rank to all others, over the process group."""

from __future__ import annotations

import hashlib
import itertools
import pickle
from typing import Any

import torch
import torch.distributed as dist

from .._tensors.memory import view_of
from .._tensors.skeleton import places
from .reductions import ABSENT, highest
from .signing import MAC_BYTES, sign, verify
from .transfer import broadcast, received, there

PADDED_BYTES_MAX = 1 << 20  # of an all-gather; beyond it, a round for the sizes costs less than the padding


def spread(rest: Any, found: Any, source: int) -> tuple[Any, dict[str, torch.Tensor]]:
    """Called by all ranks; rest and found count on that of `source` only, and are returned by all."""
    sends = dist.get_rank() == source
    rest = spread_object(rest, source)
    if not sends:
        found = {place.name: place.empty() for place in places(rest)}
    broadcast([found[place.name] for place in places(rest)], source)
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
    return bytes(view_of(raw))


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
    """What each rank tells, by rank; ranks that tell the same may have one object in the result.

    The traffic does not grow with the number of ranks if all tell the same, or all but one tell None."""
    if not dist.is_initialized():
        return [told]
    own, rank, size = sign(pickle.dumps(told)), dist.get_rank(), dist.get_world_size()
    mark = int.from_bytes(own[:MAC_BYTES], "big") % -ABSENT
    high, low, last, first, room = highest([mark, -mark, *([ABSENT] * 3 if told is None else [rank, -rank, len(own)])])
    if high == -low:
        return [pickle.loads(own[MAC_BYTES:])] * size
    if last == -first:
        raw = _tensor(own if rank == last else bytes(room)).to(there())
        dist.broadcast(raw, last)
        received()
        return [None] * last + [_object(raw)] + [None] * (size - last - 1)
    room = max(room, len(sign(pickle.dumps(None))))
    heard = _gather_padded(own, room) if room * size <= PADDED_BYTES_MAX else _gather_packed(own)
    values = {each: _object(_tensor(each)) for each in dict.fromkeys(heard)}
    return [values[each] for each in heard]


def distinct(gathered: list[Any]) -> list[Any]:
    """Each object once, in the order of the ranks."""
    return list({id(each): each for each in gathered}.values())


def gather_alike(told: Any) -> list[Any]:
    """As `gather`, for a large plain value that many ranks share. It travels at most once."""
    prints = gather(fingerprint(told))
    if len(set(prints)) == 1:
        return [told] * len(prints)
    first: dict[bytes, int] = {}
    for rank, each in enumerate(prints):
        first.setdefault(each, rank)
    if 2 * len(first) > len(prints):
        return gather(told)
    values = {each: spread_object(told, rank) for each, rank in first.items()}
    return [values[each] for each in prints]


def fingerprint(value: Any) -> bytes:
    """Returns a digest of a plain value, computed from its `repr`."""
    return hashlib.blake2b(repr(value).encode(), digest_size=16).digest()


def _gather_padded(own: bytes, room: int) -> list[bytes]:
    padded = _tensor((own + b"\1").ljust(room + 1, b"\0")).to(there())
    heard = padded.new_empty(dist.get_world_size(), room + 1)
    dist.all_gather(list(heard), padded)
    received()
    content = _content(heard)
    return [content[at : at + room + 1].rstrip(b"\0")[:-1] for at in range(0, len(content), room + 1)]


def _gather_packed(own: bytes) -> list[bytes]:
    """Each rank adds its bytes to zeros. With padding, one rank that lists all ranks would make the traffic quadratic."""
    rank = dist.get_rank()
    ends = [0, *itertools.accumulate(highest([len(own) * (each == rank) for each in range(dist.get_world_size())]))]
    packed = _tensor(bytes(ends[rank]) + own + bytes(ends[-1] - ends[rank + 1])).to(there())
    dist.all_reduce(packed)
    received()
    content = _content(packed)
    return [content[begin:end] for begin, end in zip(ends, ends[1:])]
