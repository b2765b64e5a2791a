"""Reads how far an offline run of Weights & Biases has been written. Its file is a LevelDB log of protocol buffers."""

from __future__ import annotations

import importlib
import json
import os
import struct
from collections.abc import Iterator, Sequence

BLOCK_BYTES = 32768
HEADER_BYTES = 7  # of the file, and of each fragment: checksum, length and kind
FULL, FIRST, LAST = 1, 2, 4


def last_step(paths: Sequence[str]) -> int | None:
    """W&B's own step of the newest row; -1 without a row, and None if a file that may have it is missing.

    paths: the oldest first"""
    for path in reversed(paths):
        if not os.path.exists(path):
            return None
        size, blocks = os.path.getsize(path), 1
        while True:  # the file may be large, and the row is near its end
            start = max(0, size // BLOCK_BYTES - blocks) * BLOCK_BYTES
            step = max(_steps(path, start), default=None)
            if step is not None:
                return step
            if not start:
                break
            blocks *= 8
    return -1


def _steps(path: str, start: int) -> Iterator[int]:
    kind = importlib.import_module("wandb.proto.wandb_internal_pb2").Record
    for data in records(path, start):
        record = kind.FromString(data)
        if record.HasField("history"):
            steps = (json.loads(item.value_json) for item in record.history.item if "_step" in (item.key, *item.nested_key[:1]))
            yield int(next(steps, record.history.step.num))


def records(path: str, start: int = 0) -> Iterator[bytes]:
    """The whole ones from the block at `start` on."""
    with open(path, "rb") as file:
        file.seek(start)
        data = file.read()
    at, record = 0 if start else HEADER_BYTES, None
    while at + HEADER_BYTES <= len(data):
        length, kind = struct.unpack_from("<HB", data, at + 4)
        fragment, at = data[at + HEADER_BYTES : at + HEADER_BYTES + length], at + HEADER_BYTES + length
        record = fragment if kind in (FULL, FIRST) else None if record is None else record + fragment
        if kind in (FULL, LAST) and record is not None and at <= len(data):
            yield record
        padding = -at % BLOCK_BYTES
        at += padding if padding < HEADER_BYTES else 0
