"""Records of the state that belongs to one rank, and their encoding."""

from __future__ import annotations

import copyreg
import functools
import math
import pickle
import pickletools
import struct
import types
from operator import ne
from typing import Any, NamedTuple

import torch

from .._tensors import readback
from .._tensors.layouts import is_dense, permuted_strides, with_strides
from .._tensors.memory import size_of, view_of
from .._tensors.parts import Part
from .._tensors.tensors import as_bytes
from .large_values import LARGE_BYTES, LargeValue, LargeValues, Value, Writer

# Followed by the rank: the name of a record among the tensors of a snapshot or checkpoint.
TENSOR = "muster.rank."

SHRINKS_BY_MAX = 256
VIEWED_BYTES_MIN = 64 << 10  # from which the pickler passes a buffer on without a copy


class Record(NamedTuple):
    """The state of one rank after `step` steps.

    generation: the generation that computed the step; tells a rolled-back history from the current history
    committed: False for a record taken during the step, in case the rank dies before it commits a step that the
        other ranks complete
    values: pickled, by the name of the object
    settled: in an uncommitted record, by name: whether the object kept this value until the commit in all earlier
        steps; absent where there was no earlier step. In a committed record: False for the objects that failed to do so in this
        step, for the first time
    tail: the step's tail has yet to run
    """

    rank: int
    world_size: int
    step: int
    generation: int
    committed: bool
    values: dict[str, Value]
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

    root: the object that is being pickled. The first of its tensors that has to wait for a GPU brings the other tensors along
    entries_max: the length of the longest list whose entries this pickler gets to see
    on_host: the GPU tensors that have been read
    viewed: keeps the tensors alive whose memory the output refers to; None: all are copied
    """

    viewed: list[torch.Tensor] | None = None
    root: Any = None
    entries_max = math.inf
    on_host: readback.Contents = types.MappingProxyType({})

    def reducer_override(self, value: Any) -> Any:
        if type(value) not in (torch.Tensor, torch.nn.Parameter) or not is_dense(value):
            if self.viewed is not None and type(value).__module__ == "numpy" and 0 <= getattr(value, "nbytes", -1) < VIEWED_BYTES_MIN:
                return value.__reduce_ex__(4)  # from protocol 5, an array comes back without memory of its own and cannot be resized
            return self._with_setter(value) if _has_fallback(type(value)) else NotImplemented  # type: ignore[arg-type]
        if self.root is not None and value.is_cuda and id(value) not in self.on_host and not readback.is_queued(value):
            self.on_host, self.root = readback.read_together(self.root, self.entries_max), None
        if id(value) in self.on_host:
            return _tensor, (self.on_host[id(value)][1], *described(value))
        raw, description = value if value.is_cpu else readback.read(value), described(value)
        if not raw.is_contiguous() or raw.is_conj() or raw.is_neg():
            raw = as_bytes(raw)
        content = view_of(raw)
        if self.viewed is None or len(content) < VIEWED_BYTES_MIN:
            return _tensor, (bytes(content), *description)
        if raw is not value:
            return _tensor, (bytearray(content), *description)
        self.viewed.append(raw)
        return _tensor, (pickle.PickleBuffer(content), *description)  # is unpickled as a bytearray too

    def _with_setter(self, value: Any) -> Any:
        """An unpickler would ask the empty object for `__setstate__`, and a `__getattr__` that reads an attribute then never returns."""
        reduced = value.__reduce_ex__(4)
        if type(reduced) is not tuple or len(reduced) not in (3, 4, 5) or reduced[2] is None:
            return NotImplemented
        if self.fast:
            raise ValueError("a state setter finds its object in the memo")
        return (*reduced, None, None)[:5] + (_set_state,)


@functools.lru_cache(maxsize=None)
def _has_fallback(kind: type) -> bool:
    """Whether an unpickler would call the class's `__getattr__`."""
    names = {name for base in kind.__mro__ for name in vars(base)}
    is_special = issubclass(kind, type) or kind in copyreg.dispatch_table
    return "__getattr__" in names and "__setstate__" not in names and not is_special


def _set_state(value: Any, state: Any) -> None:
    attributes, slots = state if type(state) is tuple else (state, None)
    if attributes:
        object.__getattribute__(value, "__dict__").update(attributes)
    for name, each in (slots or {}).items():
        object.__setattr__(value, name, each)


_set_state.__module__ = "muster.records"  # part of the checkpoint format; see _aliases.py


def described(tensor: torch.Tensor) -> tuple[Any, ...]:
    """The arguments of `_tensor` that follow the content."""
    description, strides = (str(tensor.dtype)[len("torch.") :], tuple(tensor.shape), tensor.is_cuda), permuted_strides(tensor)
    return (*description, strides) if strides else description


def _tensor(content: bytes | bytearray, dtype: str, shape: tuple[int, ...], on_gpu: bool, strides: Any = None) -> torch.Tensor:
    kind = getattr(torch, dtype)
    memory = content if isinstance(content, bytearray) else bytearray(content)
    tensor = torch.frombuffer(memory, dtype=kind).reshape(shape) if content else torch.empty(shape, dtype=kind)
    return with_strides(tensor.cuda() if on_gpu and torch.cuda.is_available() else tensor, strides)


_tensor.__module__ = "muster.records"  # part of the checkpoint format; see _aliases.py


def dumps(state: Any) -> bytes:
    """Equal states give equal bytes, unless they contain cycles."""
    return _dumps(state, state, _Pickler.on_host, None, "")[0]  # type: ignore[return-value]


def dumps_each(states: dict[str, Any], on_host: readback.Contents, large: LargeValues) -> dict[str, Value]:
    """As `dumps`, but the states share one wait for the GPU, and large states are not copied to the heap.

    on_host: the GPU tensors that have been read"""
    pickled, root = {}, states
    for name, state in states.items():
        pickled[name], pickler = _dumps(state, root, on_host, large, name)
        root, on_host = pickler.root, pickler.on_host
    return pickled


def _dumps(
    state: Any, root: Any, on_host: readback.Contents, large: LargeValues | None, name: str, memo: bool = False
) -> tuple[Value, _Pickler]:
    frames: list[bytes] = []  # a BytesIO would copy a large state each time that it grows
    writer = large and Writer(large, name)
    pickler = _Pickler(writer, protocol=5) if writer else _Pickler(types.SimpleNamespace(write=frames.append), protocol=4)
    pickler.root, pickler.on_host, pickler.viewed = root, on_host, [] if writer else None
    pickler.fast = not memo  # with a memo the bytes depend on which equal strings are one object
    try:
        pickler.dump(state)
    except (RecursionError, ValueError):
        if memo:
            raise
        return _dumps(state, pickler.root, pickler.on_host, large, name, memo=True)
    return writer.finish() if writer else b"".join(frames), pickler


@functools.lru_cache(maxsize=256)
def pickle_around(dtype: torch.dtype, shape: torch.Size, is_cuda: bool) -> tuple[bytes, int, bytes]:
    """Returns the pickle of a non-empty tensor as its prefix, the elements' size, and its suffix. Joining them is faster than `dumps`."""
    like = torch.empty(shape, dtype=dtype, device="cpu")
    size, kind = size_of(like), (*described(like)[:2], is_cuda)
    zeros, ones = (dumps(Call(_tensor, byte * size, *kind)) for byte in (b"\0", b"\1"))
    begin = list(map(ne, zeros, ones)).index(True)
    return zeros[:begin], size, zeros[begin + size :]


def split(record: Record) -> tuple[Record, dict[str, LargeValue]]:
    """The record without its large values, and the large values."""
    large = {name: value for name, value in record.values.items() if isinstance(value, LargeValue)}
    return record._replace(values={name: value for name, value in record.values.items() if name not in large}), large


def encode(record: Record) -> bytes:
    if LargeValue in map(type, record.values.values()):
        return b"".join(map(bytes, _pieces(record)))
    return pickle.dumps(tuple(record), protocol=4)


def _pieces(record: Record) -> list[Value]:
    """Returns the pieces of the pickled record. It is assembled by hand, because a pickler needs each value in one piece of memory."""

    def opcodes(*items: Any) -> bytes:
        return b"".join(pickle.dumps(item, protocol=3)[2:-1] for item in items)  # protocol 3 has no frames

    at = Record._fields.index("values")
    pieces: list[Value] = [pickle.PROTO + b"\4" + pickle.MARK + opcodes(*record[:at], {})]
    for name, value in record.values.items():
        pieces += [opcodes(name) + pickle.BINBYTES8 + struct.pack("<Q", len(value)), value, pickle.SETITEM]
    return [*pieces, opcodes(*record[at + 1 :]) + pickle.TUPLE + pickle.STOP]


def decode(content: bytes | memoryview) -> Record:
    return Record(*pickle.loads(content))


def as_tensors(records: list[Record], large: LargeValues, savers: int = 1) -> dict[str, Part]:
    """The records as tensors for a snapshot. They are padded, because a snapshot whose size changes is allocated again."""
    tensors = {}
    for record in records:
        pieces = _pieces(record)
        size = sum(map(len, pieces))
        unit = max(1 << 14, 1 << max(0, size.bit_length() - 3))
        tensor = torch.frombuffer(large.join([*pieces, bytes(-size % unit)], savers), dtype=torch.uint8)
        tensors[f"{TENSOR}{record.rank}"] = Part(tensor, tensor.shape, [0])
    return tensors


def read_by(rank: int, world_size: int) -> range:
    """The former ranks whose records this rank reads from a sharded state, whose world size it does not know yet."""
    return range(rank, world_size * SHRINKS_BY_MAX, world_size)


def take_from(found: dict[str, Any], large: LargeValues | None) -> list[Record]:
    """Removes the records from the tensors of a snapshot."""
    tensors = [found.pop(name) for name in list(found) if name.startswith(TENSOR)]
    return [_decode_into(large, view_of(each)) if large and len(each) >= LARGE_BYTES else decode(view_of(each)) for each in tensors]


def _decode_into(large: LargeValues, content: memoryview) -> Record:
    """As `decode`, without a copy on the heap: the pickle gets an index in the place of each large value, which is in no frame."""
    file: Any = _ViewReader(content)
    stored: list[Value] = []
    small, end = bytearray(), 0
    for _, argument, begin in pickletools.genops(file):
        if isinstance(argument, memoryview):
            small += bytes(content[end:begin]) + pickle.BININT + struct.pack("<i", len(stored))
            stored.append(large.store(argument))
            end = file.tell()
    record = decode(bytes(small + content[end : file.tell()]))
    return record._replace(values={name: stored[each] if isinstance(each, int) else each for name, each in record.values.items()})


class _ViewReader:
    """A file whose large reads are views."""

    def __init__(self, content: memoryview) -> None:
        self._content, self._at = content, 0

    def tell(self) -> int:
        return self._at

    def read(self, size: int) -> bytes | memoryview:
        view = self._content[self._at : self._at + size]
        self._at += size
        return view if size >= LARGE_BYTES else bytes(view)
