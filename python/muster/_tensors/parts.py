"""Tensors that are sharded over ranks: each holds a box of the whole. FSDP and tensor parallelism have them as DTensors;
a script that shards by hand declares its shards with `Part`."""

from __future__ import annotations

import functools
from collections.abc import Iterable
from typing import Any, Sequence

import torch

try:
    from torch.distributed.tensor import DTensor
except ImportError:  # before PyTorch 2.5

    class DTensor:  # type: ignore[no-redef]
        """A placeholder without instances, for `isinstance`."""


class Part:
    """A shard of a manually sharded tensor, for use in a state dict.

    Args:
        tensor: This rank's shard, possibly empty.
        shape: The full tensor's shape.
        offset: The shard's start in each dimension.
    """

    __module__ = "muster.parts"  # as stored in checkpoints; see _aliases.py

    def __init__(self, tensor: torch.Tensor, shape: Sequence[int], offset: Sequence[int]) -> None:
        self.tensor = tensor
        self.shape = tuple(shape)
        self.offset = tuple(offset)
        ends = [at + size for at, size in zip(self.offset, tensor.shape)]
        dimensions = {len(self.shape), len(self.offset), tensor.dim()}
        if len(dimensions) > 1 or any(end > size for end, size in zip(ends, self.shape)):
            raise ValueError(
                f"the shard does not fit into the full tensor: tensor={tuple(tensor.shape)} shape={self.shape} offset={self.offset}"
            )

    @property
    def dtype(self) -> torch.dtype:
        return self.tensor.dtype


def is_tensor(value: Any) -> bool:
    return isinstance(value, (torch.Tensor, Part))


def stored(tensor: Any) -> Any:
    """The plain tensor in which this rank stores its part."""
    if not isinstance(tensor, DTensor):
        return tensor
    own = getattr(tensor, "_local_tensor", None)  # `to_local` makes a view of a parameter's, which cannot take other memory
    return tensor.to_local().detach() if own is None else own


def local(value: Any) -> Any:
    """What this rank has of it: a Part, or the whole tensor that all ranks have."""
    if not isinstance(value, DTensor):
        return value
    own, mesh, placements = stored(value).detach(), value.device_mesh, value.placements
    if all(placement.is_replicate() for placement in placements):
        return own
    cuts = tuple((getattr(each, "dim", None), getattr(each, "split_factor", 1)) for each in placements)
    offset, sizes = _box(value.shape, tuple(mesh.shape), tuple(mesh.get_coordinate()), cuts)
    if sizes != own.shape:
        raise ValueError(f"unsupported DTensor sharding: shard={tuple(own.shape)} placements={placements} shape={value.shape}")
    return Part(own, value.shape, offset)


@functools.lru_cache(maxsize=4096)
def _box(
    shape: torch.Size, mesh_shape: tuple[int, ...], coordinate: tuple[int, ...], placements: tuple[tuple[int | None, int], ...]
) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """The offset and the shape of this rank's part. Each snapshot asks for thousands, of which few differ.

    placements: the dimension and the split factor of each"""
    sides = [_side(size, dimension, zip(mesh_shape, coordinate, placements)) for dimension, size in enumerate(shape)]
    sizes = tuple(size for _, size in sides)
    return tuple(at if all(sizes) else 0 for at, _ in sides), sizes


def _side(size: int, dimension: int, axes: Iterable[tuple[int, int, tuple[int | None, int]]]) -> tuple[int, int]:
    """Where this rank's part begins along a dimension, and how long it is. PyTorch tells that too, but not
    rightly where tensor parallelism and FSDP cut the same dimension into parts that are not equal."""
    cuts: list[tuple[int, int]] = []  # number of parts, and which one is here; in the order in which they were made
    for parts, here, (cut_dimension, split_factor) in reversed([*axes]):
        if cut_dimension != dimension:
            continue
        before, position = 1, 0
        while before < split_factor:  # FSDP cuts what others have cut already
            before *= cuts[position][0]
            position += 1
        cuts.insert(position, (parts, here))
    at = 0
    for parts, here in cuts:
        most = -(-size // parts)
        begins = min(here * most, size)
        at, size = at + begins, min(most, size - begins)
    return at, size


def like(value: Any, tensor: torch.Tensor) -> Any:
    """The same kind of thing as `value`, with these elements."""
    if isinstance(value, Part):
        return Part(tensor, value.shape, value.offset)
    if not isinstance(value, DTensor):
        return tensor
    return DTensor.from_local(
        tensor.to(value.device),
        value.device_mesh,
        value.placements,
        run_check=False,
        shape=value.shape,
        stride=value.stride(),
    )
