"""Tensors that are spread over ranks: each holds a part, a box of the whole. FSDP and tensor parallelism
have them as DTensors; whoever shards by hand says so with `Part`."""

from __future__ import annotations

from typing import Sequence

import torch

try:
    from torch.distributed.tensor import DTensor
except ImportError:  # before PyTorch 2.5

    class DTensor:
        """Nothing is one."""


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


def is_tensor(value):
    return isinstance(value, (torch.Tensor, Part))


def stored(tensor):
    """The plain tensor in which this rank stores its part."""
    if not isinstance(tensor, DTensor):
        return tensor
    own = getattr(tensor, "_local_tensor", None)  # `to_local` makes a view of a parameter's, which cannot take other memory
    return tensor.to_local().detach() if own is None else own


def local(value):
    """What this rank has of it: a Part, or the whole tensor that all ranks have."""
    if not isinstance(value, DTensor):
        return value
    own = value.to_local()
    if all(placement.is_replicate() for placement in value.placements):
        return own
    sides = [_side(value, dimension) for dimension in range(value.dim())]
    if [size for _, size in sides] != list(own.shape):
        raise ValueError(f"unsupported DTensor sharding: shard={tuple(own.shape)} placements={value.placements} shape={value.shape}")
    return Part(own, value.shape, [at if own.numel() else 0 for at, _ in sides])


def _side(value, dimension):
    """Where this rank's part begins along a dimension, and how long it is. PyTorch tells that too, but not
    rightly where tensor parallelism and FSDP cut the same dimension into parts that are not equal."""
    cuts = []  # number of parts, and which one is here; in the order in which they were made
    mesh = value.device_mesh
    for parts, here, placement in reversed([*zip(mesh.shape, mesh.get_coordinate(), value.placements)]):
        if getattr(placement, "dim", None) != dimension:
            continue
        before, position = 1, 0
        while before < getattr(placement, "split_factor", 1):  # FSDP cuts what others have cut already
            before *= cuts[position][0]
            position += 1
        cuts.insert(position, (parts, here))
    at, size = 0, value.shape[dimension]
    for parts, here in cuts:
        most = -(-size // parts)
        begins = min(here * most, size)
        at, size = at + begins, min(most, size - begins)
    return at, size


def like(value, tensor):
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
