"""The places of a state's tensors in a snapshot's buffer, and the safetensors header that describes them to the agent. For a tensor
that is spread over ranks, the buffer has this rank's shard, and the header's metadata has the whole shape and the shard's offset."""

from __future__ import annotations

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
from .layouts import resolved
from .parts import Part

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


def plain(tensor: torch.Tensor) -> torch.Tensor:
    """The tensor in a dtype that safetensors supports. Other complex tensors get one more dimension, for the real and the
    imaginary part; any other tensor becomes bytes. The reader has to know the original dtype."""
    if tensor.dtype in TYPES:
        return resolved(tensor)
    return torch.view_as_real(resolved(tensor)) if tensor.is_complex() else as_bytes(tensor)


def as_bytes(tensor: torch.Tensor) -> torch.Tensor:
    """All elements in a row, in the same memory if the tensor is contiguous."""
    dense = resolved(tensor.detach()).contiguous()
    return dense.as_strided([dense.numel()], [1]).view(torch.uint8)  # a single element is contiguous with any stride


def tensors_of(found: dict[str, Any]) -> dict[str, torch.Tensor]:
    """The same tensors, with each `Part` replaced by its elements."""
    return {name: own.tensor if isinstance(own, Part) else own for name, own in found.items()}


class TensorFile:
    """Has only the header; the rest is a hole, which takes no memory. Where shared memory has no room, the file is stored on disk, with
    a link in its place."""

    def __init__(self, path: str, disk: str | None = None) -> None:
        self._path = path
        self._disk = disk  # folder; None: shared memory only
        self._layout: Layout | None = None  # most states have the same layout each time
        self._described: Layout | None = None

    @without_collector()
    def layout(self, found: dict[str, Any]) -> Layout:
        """found: by name, each as `split` gives it."""
        parts = {name: _text(part.shape, part.offset) for name, part in found.items() if isinstance(part, Part)}
        tensors = tensors_of(found)
        kinds = [(name, tensor.dtype, tensor.shape) for name, tensor in tensors.items()]
        if self._layout is None or (self._layout.kinds, self._layout.parts) != (kinds, parts):
            self._layout = Layout(kinds, parts, tensors)
        return self._layout

    def describe(self, found: dict[str, Any]) -> Layout:
        layout = self.layout(found)
        if layout is self._described and os.path.exists(self._path):
            return layout
        self._described = None
        remove(self._path)  # a reader may still have the former file mapped
        try:
            _write_head(self._path, layout)
        except OSError as problem:
            if self._disk is None or isinstance(problem, FileNotFoundError):  # the agent recreates a deleted folder
                raise
            remove(self._path)
            os.makedirs(self._disk, exist_ok=True)
            place = os.path.join(self._disk, os.path.basename(self._path))
            remove(place)
            _write_head(place, layout)
            os.symlink(place, self._path)
        self._described = layout
        return layout


def _write_head(path: str, layout: Layout) -> None:
    with open(path, "xb") as file:
        file.write(layout.head)
        file.truncate(len(layout.head) + layout.size)


def remove(path: str) -> None:
    """Removes the file, and its target if it is a link. A missing file is no error."""
    for place in {os.path.realpath(path), path}:
        if os.path.lexists(place):
            os.unlink(place)


class Layout:
    """The place of each tensor in a buffer.

    kinds: name, type and shape of each tensor
    parts: for each shard, the whole shape and the shard's offset
    offsets: the offset of each tensor from the first tensor, in the order of the buffer
    """

    def __init__(self, kinds: list[Any], parts: dict[str, str], tensors: dict[str, torch.Tensor]) -> None:
        self.kinds, self.parts = kinds, parts
        order = sorted(  # all tensors are aligned, and tensors of one type are adjacent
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
