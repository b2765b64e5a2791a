"""A state that is the same on all ranks, from those that hold it to those that lack it. Each rank calls `give` or `take`."""

from __future__ import annotations

import ctypes
import hashlib
from collections.abc import Collection
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .._tensors.memory import prefer_huge_pages
from .._tensors.skeleton import places
from .._tensors.tensors import TYPES, as_bytes
from . import transfer
from .spread import gather, spread_object

SAMPLES = 64  # elements of each tensor by which holders are compared


class _Contents(NamedTuple):
    """What the source holds.

    rest: the state, with places for its tensors
    striped: names of the tensors that other holders send shares of
    on_gpu: names of the tensors on the rank's GPU
    """

    rest: Any
    striped: Collection[str]
    on_gpu: Collection[str]


def give(source: int, rest: Any, found: dict[str, torch.Tensor], striped: Collection[str]) -> None:
    """On a rank that holds the state, as `split` gives it. Nothing is written to its tensors.

    striped: names of tensors that are expected to be equal on all holders"""
    prints = gather(_fingerprint(found, striped))
    on_gpu = {name for name, tensor in found.items() if tensor.is_cuda and tensor.device.index == torch.cuda.current_device()}
    contents = spread_object(_Contents(rest, striped, on_gpu), source)
    _move(source, prints, contents, found)


def take(source: int, targets: dict[str, torch.Tensor]) -> tuple[Any, dict[str, torch.Tensor]]:
    """On a rank that lacks the state; returns it as `split` gives it.

    targets: by name, tensors that are written if they fit; the others are allocated"""
    prints = gather(None)
    contents = spread_object(None, source)
    found = {}
    for place in places(contents.rest):
        tensor = targets.get(place.name)
        if tensor is None or (tuple(tensor.shape), tensor.dtype) != (place.shape, place.dtype) or tensor.dtype not in TYPES:
            tensor = place.empty("cuda" if place.name in contents.on_gpu and torch.cuda.is_available() else "cpu")
        prefer_huge_pages(tensor)
        found[place.name] = tensor
    _move(source, prints, contents, found)
    return contents.rest, found


def _move(source: int, prints: list[bytes | None], contents: _Contents, found: dict[str, torch.Tensor]) -> None:
    """A broadcast is faster where most ranks lack the state, and needs no further NCCL communicator between two ranks."""
    here = dist.get_rank()
    ordered = list(places(contents.rest))
    lacking = [rank for rank, each in enumerate(prints) if each is None]
    if 2 * len(lacking) > len(prints) or (len(prints) == 2 and transfer.there().type == "cuda"):
        takes_part = here == source or here in lacking
        transfer.broadcast([found[place.name] if takes_part else place.empty("meta") for place in ordered], source, here in lacking)
        return
    holders = [rank for rank, each in enumerate(prints) if each == prints[source]]

    def chunks_of(route: transfer.Route) -> list[list[torch.Tensor]]:
        single = [found[place.name] for place in ordered if place.name not in contents.striped] if route.share == 0 else []
        return route.chunks(single, [found[name] for name in sorted(contents.striped)])

    transfer.move([route for to in lacking for route in transfer.routes_to(to, source, holders)], chunks_of)


def _fingerprint(found: dict[str, torch.Tensor], names: Collection[str]) -> bytes:
    """Differs between replicas that have drifted apart, as in local SGD; their chunks must not be mixed."""
    hashed = hashlib.blake2b(digest_size=16)
    for name in sorted(names):
        flat = found[name].reshape(-1)
        raw = as_bytes(flat[:: flat.numel() // SAMPLES | 1].clone()).cpu()
        hashed.update(repr((name, flat.dtype, found[name].shape)).encode())
        hashed.update(ctypes.string_at(raw.data_ptr(), raw.numel()))
    return hashed.digest()
