"""Records of the state that belongs to one rank, in files in the host's shared memory, which outlive the rank."""

from __future__ import annotations

import contextlib
import ctypes
import math
import os
import pickle
import struct
import time
import types
import zlib
from collections.abc import Mapping
from typing import Any, NamedTuple

import torch

from .._tensors import readback
from .._tensors.memory import size_of
from .._tensors.parts import Part
from .._tensors.tensors import as_bytes

# Followed by the rank: the name of a record among the tensors of a snapshot or checkpoint.
TENSOR = "muster.rank."

COMMITS_KEPT = 2  # ranks that train together are at most one step apart
SNAPSHOTS_KEPT = 4
SHRINKS_BY_MAX = 256
HEADER = struct.Struct("<qqI")  # of a file: when it was written, and the size and checksum of its record


class Record(NamedTuple):
    """The state of one rank after `step` steps.

    generation: in which that step was computed; tells a history that was rolled back from the current one
    committed: False for a record taken during the step, in case the rank dies before it commits a step that the
        other ranks complete
    values: pickled, by the name of the object
    settled: of an uncommitted record, by name: whether the object kept this value until the commit in all earlier
        steps; absent where there was no earlier step
    tail: the step's tail has yet to run
    """

    rank: int
    world_size: int
    step: int
    generation: int
    committed: bool
    values: dict[str, bytes]
    settled: dict[str, bool]
    tail: bool = False


class _Pickler(pickle.Pickler):
    """Equal tensors give equal bytes; PyTorch's own format contains their addresses.

    root: what is being pickled. The first of its tensors that has to wait for a GPU brings the others along
    entries_max: of a list whose entries this pickler gets to see
    """

    root: Any = None
    entries_max = math.inf
    _on_host: Mapping[int, tuple[torch.Tensor, bytes]] = types.MappingProxyType({})

    def reducer_override(self, value: Any) -> Any:
        if type(value) not in (torch.Tensor, torch.nn.Parameter) or value.layout != torch.strided:
            return NotImplemented
        if self.root is not None and value.is_cuda and not readback.is_queued(value):
            self._on_host, self.root = readback.read_together(self.root, self.entries_max), None
        if id(value) in self._on_host:
            return _tensor, (self._on_host[id(value)][1], *described(value))
        raw = value if value.is_cpu else readback.read(value)
        if not raw.is_contiguous() or raw.is_conj() or raw.is_neg() or raw.is_quantized:
            raw = as_bytes(raw)
        content = bytes((ctypes.c_char * size_of(raw)).from_address(raw.data_ptr())) if raw.numel() else b""
        return _tensor, (content, *described(value))


def described(tensor: torch.Tensor) -> tuple[str, tuple[int, ...], bool]:
    """The arguments of `_tensor` that follow the content."""
    return str(tensor.dtype)[len("torch.") :], tuple(tensor.shape), tensor.is_cuda


def _tensor(content: bytes, dtype: str, shape: tuple[int, ...], on_gpu: bool) -> torch.Tensor:
    kind = getattr(torch, dtype)
    tensor = torch.frombuffer(bytearray(content), dtype=kind).reshape(shape) if content else torch.empty(shape, dtype=kind)
    return tensor.cuda() if on_gpu and torch.cuda.is_available() else tensor


_tensor.__module__ = "muster.records"  # part of the checkpoint format; see _aliases.py


def dumps(state: Any) -> bytes:
    """Equal states give equal bytes, unless they contain cycles."""
    try:
        return _dumps(state, memo=False)
    except (RecursionError, ValueError):
        return _dumps(state, memo=True)


def _dumps(state: Any, memo: bool) -> bytes:
    frames: list[bytes] = []  # a BytesIO would copy a large state each time that it grows
    pickler = _Pickler(types.SimpleNamespace(write=frames.append), protocol=4)
    pickler.root = state
    pickler.fast = not memo  # with a memo the bytes depend on which equal strings are one object
    pickler.dump(state)
    return b"".join(frames)


def encode(record: Record) -> bytes:
    return pickle.dumps(tuple(record), protocol=4)


def decode(content: bytes) -> Record:
    return Record(*pickle.loads(content))


def as_tensors(records: list[Record]) -> dict[str, Part]:
    """For a snapshot. Padded, because a snapshot whose size changes is allocated again."""
    found = {}
    for record in records:
        content = bytearray(encode(record))
        unit = max(1 << 14, 1 << max(0, len(content).bit_length() - 3))
        tensor = torch.frombuffer(content + bytes(-len(content) % unit), dtype=torch.uint8)
        found[f"{TENSOR}{record.rank}"] = Part(tensor, tensor.shape, [0])
    return found


def read_by(rank: int, world_size: int) -> range:
    """The former ranks whose records this rank reads from a sharded state, whose world size it does not know yet."""
    return range(rank, world_size * SHRINKS_BY_MAX, world_size)


def take_from(found: dict[str, Any]) -> list[Record]:
    """Removes the records from the tensors of a snapshot."""
    tensors = [found.pop(name) for name in list(found) if name.startswith(TENSOR)]
    return [decode(bytes((ctypes.c_char * each.numel()).from_address(each.data_ptr()))) for each in tensors]


class RecordFiles:
    """The records of the ranks of one host.

    Those of each step are written in place, which takes a tenth of the time of replacing a file. A checksum tells a record
    that is torn or being written, and the one before it is in another file.
    """

    def __init__(self, folder: str) -> None:
        self._prefix = os.path.join(folder, "rank-")
        self._notes = 0

    def write(self, record: Record) -> None:
        self._notes += not record.committed
        _write(self._path(record, record.step % COMMITS_KEPT if record.committed else f"open{self._notes % 2}"), record)

    def write_after_tail(self, record: Record) -> None:
        """The record of the commit stays, since another rank may not get to the end of the tail."""
        _write(self._path(record, f"done{record.step % COMMITS_KEPT}"), record)

    def write_mirrored(self, record: Record) -> None:
        """Of a rank on another host."""
        _write(self._path(record, f"mirrored{record.step % COMMITS_KEPT}"), record)

    def write_handed(self, record: Record) -> None:
        """Of a rank whose node is drained."""
        _write(self._path(record, "handed"), record)

    def replace(self, record: Record) -> None:
        """For a committed record whose file may hold the only other record of the same step."""
        self._replace(record, record.step % COMMITS_KEPT)

    def pin(self, record: Record, snapshot: int) -> None:
        """Keeps a record as long as its snapshot, of which another host's copy may be the one that is read."""
        self._replace(record, f"saved{snapshot % SNAPSHOTS_KEPT}")

    def _replace(self, record: Record, slot: int | str) -> None:
        unfinished = f"{self._prefix}new-{os.getpid()}"
        _write(unfinished, record)
        with contextlib.suppress(OSError):
            os.replace(unfinished, self._path(record, slot))

    def _path(self, record: Record, slot: int | str) -> str:
        return f"{self._prefix}{record.rank}-{slot}"

    def committed(self, rank: int, step: int, tail: bool) -> Record | None:
        """The record in the slot of this step, which may be of another one.

        tail: the one from before the step's tail is wanted"""
        _, record = _read(f"{self._prefix}{rank}-{step % COMMITS_KEPT}")
        return _read(f"{self._prefix}{rank}-done{step % COMMITS_KEPT}")[1] if record and record.tail and not tail else record

    def read(self, rank: int | None = None) -> list[Record]:
        """All records of one rank, or of all, in the order in which they were written."""
        folder, prefix = os.path.split(self._prefix if rank is None else f"{self._prefix}{rank}-")
        try:
            names = [name for name in os.listdir(folder) if name.startswith(prefix) and "-new-" not in name]
        except OSError:
            return []
        found = sorted((_read(os.path.join(folder, name)) for name in names), key=lambda each: each[0])
        return [record for _, record in found if record]


def _write(path: str, record: Record) -> None:
    content = encode(record)
    with contextlib.suppress(OSError):  # a recovery reports the record as missing
        file = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            os.writev(file, [HEADER.pack(time.monotonic_ns(), len(content), zlib.crc32(content)), content])
        finally:
            os.close(file)


def _read(path: str) -> tuple[int, Record | None]:
    """When it was written, and the record."""
    try:
        with open(path, "rb") as file:
            written, size, checksum = HEADER.unpack(file.read(HEADER.size))
            content = file.read()[:size]
    except (OSError, struct.error):
        return 0, None
    return written, decode(content) if size and len(content) == size and zlib.crc32(content) == checksum else None
