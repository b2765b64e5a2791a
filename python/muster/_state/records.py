"""Records of the state that belongs to one rank, and their encoding."""

from __future__ import annotations

import functools
import math
import pickle
import types
from operator import ne
from typing import Any, NamedTuple

import torch

from .._tensors import readback
from .._tensors.memory import size_of, view_of
from .._tensors.parts import Part
from .._tensors.tensors import as_bytes

# Followed by the rank: the name of a record among the tensors of a snapshot or checkpoint.
TENSOR = "muster.rank."

SHRINKS_BY_MAX = 256
LARGE_BYTES = 1 << 20  # of a value whose copies cost more than avoiding them


class Record(NamedTuple):
    """The state of one rank after `step` steps.

    generation: in which that step was computed; tells a history that was rolled back from the current one
    committed: False for a record taken during the step, in case the rank dies before it commits a step that the
        other ranks complete
    values: pickled, by the name of the object
    settled: of an uncommitted record, by name: whether the object kept this value until the commit in all earlier
        steps; absent where there was no earlier step. Of a committed record: False for the objects that failed to do so in this
        step, for the first time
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


class Call:
    """Is unpickled as the result of this call."""

    def __init__(self, function: Any, *arguments: Any) -> None:
        self._call = function, arguments

    def __reduce__(self) -> Any:
        return self._call


class _Pickler(pickle.Pickler):
    """Equal tensors give equal bytes; PyTorch's own format contains their addresses.

    root: what is being pickled. The first of its tensors that has to wait for a GPU brings the others along
    entries_max: of a list whose entries this pickler gets to see
    on_host: the GPU tensors that have been read
    """

    root: Any = None
    entries_max = math.inf
    on_host: readback.Contents = types.MappingProxyType({})

    def reducer_override(self, value: Any) -> Any:
        if type(value) not in (torch.Tensor, torch.nn.Parameter) or value.layout != torch.strided:
            return NotImplemented
        if self.root is not None and value.is_cuda and id(value) not in self.on_host and not readback.is_queued(value):
            self.on_host, self.root = readback.read_together(self.root, self.entries_max), None
        if id(value) in self.on_host:
            return _tensor, (self.on_host[id(value)][1], *described(value))
        raw = value if value.is_cpu else readback.read(value)
        if not raw.is_contiguous() or raw.is_conj() or raw.is_neg() or raw.is_quantized:
            raw = as_bytes(raw)
        return _tensor, (bytes(view_of(raw)), *described(value))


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
    return _dumps(state, state, _Pickler.on_host)[0]


def dumps_each(states: dict[str, Any], on_host: readback.Contents) -> dict[str, bytes]:
    """As `dumps`, but the states share one wait for the GPU.

    on_host: the GPU tensors that have been read"""
    pickled, root = {}, states
    for name, state in states.items():
        pickled[name], pickler = _dumps(state, root, on_host)
        root, on_host = pickler.root, pickler.on_host
    return pickled


def _dumps(state: Any, root: Any, on_host: readback.Contents, memo: bool = False) -> tuple[bytes, _Pickler]:
    frames: list[bytes] = []  # a BytesIO would copy a large state each time that it grows
    pickler = _Pickler(types.SimpleNamespace(write=frames.append), protocol=4)
    pickler.root, pickler.on_host = root, on_host
    pickler.fast = not memo  # with a memo the bytes depend on which equal strings are one object
    try:
        pickler.dump(state)
    except (RecursionError, ValueError):
        if memo:
            raise
        return _dumps(state, pickler.root, pickler.on_host, memo=True)
    return b"".join(frames), pickler


@functools.lru_cache(maxsize=256)
def pickle_around(dtype: torch.dtype, shape: torch.Size, is_cuda: bool) -> tuple[bytes, int, bytes]:
    """Of a tensor that is not empty: its pickle up to the elements, their size, and the rest. Joining these is faster than `dumps`."""
    like = torch.empty(shape, dtype=dtype, device="cpu")
    size, kind = size_of(like), (*described(like)[:2], is_cuda)
    zeros, ones = (dumps(Call(_tensor, byte * size, *kind)) for byte in (b"\0", b"\1"))
    begin = list(map(ne, zeros, ones)).index(True)
    return zeros[:begin], size, zeros[begin + size :]


def encode(record: Record) -> bytes:
    return pickle.dumps(tuple(record), protocol=4)


def encode_in_pieces(record: Record) -> list[bytes]:
    """As `encode`, without copying large values."""
    pieces: list[bytes] = []
    pickle.dump(tuple(record), types.SimpleNamespace(write=pieces.append), protocol=4)
    return pieces


def decode(content: bytes | memoryview) -> Record:
    return Record(*pickle.loads(content))


def as_tensors(records: list[Record]) -> dict[str, Part]:
    """For a snapshot. Padded, because a snapshot whose size changes is allocated again."""
    found = {}
    for record in records:
        pieces = encode_in_pieces(record)
        size = sum(map(len, pieces))
        unit = max(1 << 14, 1 << max(0, size.bit_length() - 3))
        tensor = torch.frombuffer(bytearray().join([*pieces, bytes(-size % unit)]), dtype=torch.uint8)
        found[f"{TENSOR}{record.rank}"] = Part(tensor, tensor.shape, [0])
    return found


def read_by(rank: int, world_size: int) -> range:
    """The former ranks whose records this rank reads from a sharded state, whose world size it does not know yet."""
    return range(rank, world_size * SHRINKS_BY_MAX, world_size)


def take_from(found: dict[str, Any]) -> list[Record]:
    """Removes the records from the tensors of a snapshot."""
    tensors = [found.pop(name) for name in list(found) if name.startswith(TENSOR)]
    return [decode(bytes(view_of(each))) for each in tensors]
