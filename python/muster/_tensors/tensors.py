"""Tensors in a safetensors file that a worker and its agent share: the file is mapped, so a tensor is
copied once, wherever it is. Of one that is spread over ranks it has this rank's part, and in its
metadata what it is a part of."""

from __future__ import annotations

import errno
import functools
import itertools
import json
import mmap
import os
import struct
from typing import Any

import torch

from .coalescing import batches, elements, join_into
from .garbage_collection import without_collector
from .host_memory import available_bytes, leaves_room_for_loaders
from .layouts import resolved
from .parts import Part
from .registration import Registration

# By their names in safetensors. PyTorch has some of them only in newer versions.
NAMES = {
    "F32": "float32",
    "F64": "float64",
    "BF16": "bfloat16",
    "F16": "float16",
    "I32": "int32",
    "I64": "int64",
    "U8": "uint8",
    "BOOL": "bool",
    "I8": "int8",
    "I16": "int16",
    "U16": "uint16",
    "U32": "uint32",
    "U64": "uint64",
    "F8_E4M3": "float8_e4m3fn",
    "F8_E5M2": "float8_e5m2",
    "F8_E8M0": "float8_e8m0fnu",
    "F8_E4M3FNUZ": "float8_e4m3fnuz",
    "F8_E5M2FNUZ": "float8_e5m2fnuz",
    "C64": "complex64",
}
TYPES = {getattr(torch, name): word for word, name in NAMES.items() if hasattr(torch, name)}
DTYPES = {word: dtype for dtype, word in TYPES.items()}
LENGTH = struct.Struct("<Q")

SPARED_BYTES = 256 << 20  # of the host's or the container's memory, which a file in shared memory leaves to the ranks
SMALL_BYTES = 1 << 20  # of a file that is in no loader worker's way
PIECE_BYTES = 32 << 20  # that are taken at once, since the other ranks of the host take theirs at the same time


def plain(tensor: torch.Tensor) -> torch.Tensor:
    """The tensor in a dtype that safetensors supports. Other complex tensors get one more dimension, for the real and the
    imaginary part; any other becomes bytes. The reader has to know the original dtype."""
    if tensor.dtype in TYPES:
        return resolved(tensor)
    return torch.view_as_real(resolved(tensor)) if tensor.is_complex() else as_bytes(tensor)


def as_bytes(tensor: torch.Tensor) -> torch.Tensor:
    """All elements in a row, in the same memory where they lie so."""
    dense = resolved(tensor.detach()).contiguous()
    return dense.as_strided([dense.numel()], [1]).view(torch.uint8)  # a single element is contiguous with any stride


def tensors_of(found: dict[str, Any]) -> dict[str, torch.Tensor]:
    """With the elements of each `Part` in its place."""
    return {name: own.tensor if isinstance(own, Part) else own for name, own in found.items()}


class TensorFile:
    """Written again and again by one process; its pages are taken once. Where shared memory has no room
    it lies on disk, with a link in its place."""

    def __init__(self, path: str, disk: str | None = None) -> None:
        self._path = path
        self._disk = disk  # folder; None: shared memory only
        self._map: mmap.mmap | None = None
        self._layout: Layout | None = None  # most states have the same one each time
        self._registration: Registration | None = None  # of the map

    @without_collector()
    def layout(self, found: dict[str, Any]) -> Layout:
        """found: by name, each as `split` gives it."""
        parts = {name: _text(part.shape, part.offset) for name, part in found.items() if isinstance(part, Part)}
        tensors = tensors_of(found)
        kinds = [(name, tensor.dtype, tensor.shape) for name, tensor in tensors.items()]
        if self._layout is None or (self._layout.kinds, self._layout.parts) != (kinds, parts):
            self._layout = Layout(kinds, parts, tensors)
        return self._layout

    def _lay_out(self, found: dict[str, Any]) -> tuple[mmap.mmap, Layout]:
        layout = self.layout(found)
        memory = self._room(len(layout.head) + layout.size)
        memory[: len(layout.head)] = layout.head
        return memory, layout

    def places(self, found: dict[str, Any]) -> dict[str, torch.Tensor] | None:
        """Instead of `write`: the place of each tensor, to which a GPU can copy directly. None while the file lies on disk.
        Raises RuntimeError if CUDA cannot use the memory."""
        memory, layout = self._lay_out(found)
        if os.path.islink(self._path):
            return None
        self._registration = self._registration or Registration(memory)
        return layout.places(memory, len(layout.head), tensors_of(found))

    def write(self, found: dict[str, Any]) -> None:
        memory, layout = self._lay_out(found)
        layout.write(memory, len(layout.head), tensors_of(found))

    def describe(self, found: dict[str, Any]) -> Layout:
        """Writes only the header. The rest of the file is a hole, which takes no memory."""
        layout = self.layout(found)
        self._room(len(layout.head))[:] = layout.head
        os.truncate(self._path, len(layout.head) + layout.size)
        self._map = None
        return layout

    def _room(self, size: int) -> mmap.mmap:
        if self._map is None or len(self._map) != size or not os.path.exists(self._path):
            self._map = self._registration = None
            remove(self._path)  # a reader may still have the former file mapped
            try:
                self._map = _made(self._path, size, in_memory=self._disk is not None)
            except OSError as problem:
                if self._disk is None or isinstance(problem, FileNotFoundError):  # the agent recreates a deleted folder
                    raise
                os.makedirs(self._disk, exist_ok=True)
                place = os.path.join(self._disk, os.path.basename(self._path))
                remove(place)
                self._map = _made(place, size)
                os.symlink(place, self._path)
        return self._map


def _made(path: str, size: int, in_memory: bool = False) -> mmap.mmap:
    """in_memory: the pages count against the memory limit, and taking too many would end in an OOM kill"""
    if in_memory and size > SMALL_BYTES and not leaves_room_for_loaders(os.path.dirname(path), size):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), path)
    with open(path, "x+b") as file:
        try:
            for at in range(0, size, PIECE_BYTES):
                available = available_bytes() if in_memory and size > PIECE_BYTES else None
                if available is not None and size - at + SPARED_BYTES > available:
                    raise OSError(errno.ENOMEM, os.strerror(errno.ENOMEM), path)
                os.posix_fallocate(file.fileno(), at, min(PIECE_BYTES, size - at))  # a write without room ends the process
            return mmap.mmap(file.fileno(), size)
        except OSError:
            os.unlink(path)
            raise


def remove(path: str) -> None:
    """With what it links to; nothing when there is none."""
    for place in {os.path.realpath(path), path}:
        if os.path.lexists(place):
            os.unlink(place)


class Layout:
    """Where each tensor lies.

    kinds: name, type and shape of each
    parts: what some of them are a part of
    offsets: of each from the first, in their order
    """

    def __init__(self, kinds: list[Any], parts: dict[str, str], tensors: dict[str, torch.Tensor]) -> None:
        self.kinds, self.parts = kinds, parts
        order = sorted(  # all are aligned, and those of one type lie together
            tensors, key=lambda name: (-tensors[name].element_size(), str(tensors[name].dtype))
        )
        table: dict[str, Any] = {"__metadata__": parts} if parts else {}
        at = 0
        for name in order:
            tensor = tensors[name]
            end = at + tensor.numel() * tensor.element_size()
            table[name] = {"dtype": _type(name, tensor), "shape": list(tensor.shape), "data_offsets": [at, end]}
            at = end
        text = json.dumps(table).encode()
        text += b" " * (-len(text) % 8)
        self.head = LENGTH.pack(len(text)) + text
        self.size = at
        self.offsets: dict[str, int] = {name: table[name]["data_offsets"][0] for name in order}
        self.batches, names = [], iter(order)
        for batch in batches(tensors[name] for name in order):
            count = elements(batch)
            own = list(itertools.islice(names, len(batch)))
            self.batches.append((own, batch[0].dtype, count, count * batch[0].element_size()))

    @without_collector()
    def places(self, memory: mmap.mmap, at: int, tensors: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
        """at: where the first tensor begins"""
        places = {}
        for names, dtype, count, size in self.batches:
            flat = torch.frombuffer(memory, dtype=dtype, count=count, offset=at) if count else torch.empty(0, dtype=dtype)
            pieces = flat.split([tensors[name].numel() for name in names])
            places.update({name: piece.view(tensors[name].shape) for name, piece in zip(names, pieces)})
            at += size
        return places

    @without_collector()
    def write(self, memory: mmap.mmap, at: int, tensors: dict[str, torch.Tensor]) -> None:
        for names, dtype, count, size in self.batches:
            if count:
                join_into(torch.frombuffer(memory, dtype=dtype, count=count, offset=at), [tensors[name] for name in names])
            at += size


@functools.lru_cache(maxsize=4096)
def _text(shape: tuple[int, ...], offset: tuple[int, ...]) -> str:
    """As the agent reads it: 1000,512@500,0."""
    return "@".join(",".join(map(str, numbers)) for numbers in (shape, offset))


def _type(name: str, tensor: torch.Tensor) -> str:
    if tensor.dtype not in TYPES:
        raise TypeError(f"a shard cannot be saved as {tensor.dtype}: tensor={name}; use one of {set(TYPES)}")
    return TYPES[tensor.dtype]
