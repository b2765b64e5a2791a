"""Sends records from one rank to others. Large values travel a few chunks at a time."""

from __future__ import annotations

import itertools
from collections.abc import Collection

import torch.distributed as dist

from .._groups.spread import spread_object
from .large_values import CHUNK_BYTES, LargeValues, Writer
from .records import Record, split

CHUNKS_PER_MESSAGE = 8


def broadcast(sent: list[Record], source: int, wanted: Collection[int], values: LargeValues) -> list[Record]:
    """Called by all ranks. Returns the records that this rank wants.

    sent: counts only on rank `source`
    wanted: the ranks whose records this one needs"""
    sends = dist.get_rank() == source
    parts = list(map(split, sent)) if sends else []
    outlines = spread_object([(small, {name: len(value) for name, value in large.items()}) for small, large in parts], source)
    for index, (record, sizes) in enumerate(outlines):
        keeps = record.rank in wanted and not sends
        for name, size in sizes.items():
            chunks, writer = parts[index][1][name].chunks() if sends else iter(()), Writer(values)
            for _ in range(0, size, CHUNKS_PER_MESSAGE * CHUNK_BYTES):
                message = spread_object(b"".join(itertools.islice(chunks, CHUNKS_PER_MESSAGE)), source)
                if keeps:
                    writer.write(message)
            if keeps:
                record.values[name] = writer.finish()
    return [record for record in (sent if sends else [record for record, _ in outlines]) if record.rank in wanted]
