"""Many small tensors moved as few large ones: each call of PyTorch costs as much as copying 50 KB."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import torch

BYTES = 64 << 20


def batches(tensors: Iterable[torch.Tensor], limit: int | None = None) -> Iterator[list[torch.Tensor]]:
    """Neighbours of one type, as many as fit into a batch; a larger one is alone. The same for the same
    types and sizes, wherever the tensors are."""
    batch: list[torch.Tensor] = []
    size = 0
    for tensor in tensors:
        own = tensor.numel() * tensor.element_size()
        if batch and (size + own > (limit or BYTES) or tensor.dtype != batch[0].dtype):
            yield batch
            batch, size = [], 0
        batch.append(tensor)
        size += own
    if batch:
        yield batch


def elements(batch: list[torch.Tensor]) -> int:
    return sum(tensor.numel() for tensor in batch)


@torch.no_grad()
def join_into(flat: torch.Tensor, batch: list[torch.Tensor]) -> None:
    """Writes them one after the other; they may be on several devices.

    flat: of one dimension and as many elements
    """
    if len(batch) == 1:
        flat.copy_(batch[0].reshape(-1))
    elif any(tensor.device != batch[0].device for tensor in batch):
        for piece, tensor in zip(_pieces(flat, batch), batch):
            piece.copy_(tensor)
    elif batch[0].device == flat.device:
        torch.cat([tensor.reshape(-1) for tensor in batch], out=flat)
    else:
        flat.copy_(torch.cat([tensor.reshape(-1) for tensor in batch]))


@torch.no_grad()
def split_into(batch: list[torch.Tensor], flat: torch.Tensor) -> None:
    """The inverse."""
    for tensor, piece in zip(batch, _pieces(flat, batch)):
        tensor.copy_(piece)


def _pieces(flat: torch.Tensor, like: list[torch.Tensor]) -> Iterator[torch.Tensor]:
    """Views."""
    for tensor, piece in zip(like, torch.split(flat, [tensor.numel() for tensor in like])):
        yield piece.reshape(tensor.shape)
