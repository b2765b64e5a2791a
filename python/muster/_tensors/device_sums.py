"""Checksums of tensors on a GPU, which show whether they have changed. Nothing here waits for the GPU.

The bytes are summed in columns, so unlike a plain sum the result also changes when elements are moved.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

import torch

from .memory import size_of
from .tensors import as_bytes

WORD_BYTES, COLUMNS = 8, 509  # a prime, so that elements at a regular distance fall into different columns
ROW_BYTES = WORD_BYTES * COLUMNS
BATCH_BYTES = ROW_BYTES << 13  # about 32 MiB, which a batch takes of the GPU's memory for a moment


class Span(NamedTuple):
    """Bytes of the tensor with this key, from this offset on."""

    key: Hashable
    offset: int
    source: torch.Tensor


def batches(tensors: Iterable[tuple[Hashable, torch.Tensor]]) -> list[list[Span]]:
    """Cuts large tensors and groups small tensors, since each kernel takes the host some microseconds."""
    result: list[list[Span]] = []
    room = 0
    for key, tensor in tensors:
        for number, source in enumerate(as_bytes(tensor).split(BATCH_BYTES) if tensor.is_contiguous() else [tensor]):
            if not result or size_of(source) > room:
                result.append([])
                room = BATCH_BYTES
            result[-1].append(Span(key, number * BATCH_BYTES, source))
            room -= size_of(source)
    return result


def joined(batch: Sequence[Span]) -> torch.Tensor:
    """A copy of the bytes, filled up to whole rows."""
    flat = [as_bytes(span.source) for span in batch]
    lacking = -sum(map(len, flat)) % ROW_BYTES
    return torch.cat([*flat, flat[0].new_zeros(lacking)]) if lacking or len(flat) > 1 else flat[0].clone()


def of_rows(content: torch.Tensor) -> torch.Tensor:
    """content: as `joined` returns it"""
    return content.view(torch.int64).view(-1, COLUMNS).sum(0)


def of_batch(batch: Sequence[Span]) -> torch.Tensor:
    """As `of_rows(joined(batch))`, where possible without the copy."""
    source = batch[0].source
    is_aligned = source.is_contiguous() and not (source.data_ptr() % WORD_BYTES or source.storage_offset() % WORD_BYTES)
    return of_rows(source if len(batch) == 1 and is_aligned and size_of(source) == BATCH_BYTES else joined(batch))


def of_all(tensors: Iterable[tuple[Hashable, torch.Tensor]]) -> torch.Tensor:
    """A row for each batch. There must be at least one tensor."""
    return torch.stack([of_batch(batch) for batch in batches(tensors)])
