"""A state in one safetensors file: the header that the agent reads, followed by the content of a snapshot's buffer."""

from __future__ import annotations

import json
import mmap
from typing import Any

import torch
from muster._tensors.tensors import DTYPES, LENGTH, TensorFile, tensors_of


def write(path: str, found: dict[str, Any], file: TensorFile | None = None) -> None:
    layout = (file or TensorFile(path)).describe(found)
    with open(path, "r+b") as opened:
        layout.write(mmap.mmap(opened.fileno(), 0), len(layout.head), tensors_of(found))


def read(path: str) -> dict[str, torch.Tensor]:
    """Tensors by name, in the memory of the file."""
    with open(path, "r+b") as file:
        memory = mmap.mmap(file.fileno(), 0)
    (length,) = LENGTH.unpack(memory[: LENGTH.size])
    start = LENGTH.size + length
    table = json.loads(memory[LENGTH.size : start])
    table.pop("__metadata__", None)
    found = {}
    for name, entry in table.items():
        place = _view(memory, start, entry)
        found[name] = torch.empty(entry["shape"], dtype=DTYPES[entry["dtype"]]) if place is None else place
    return found


def _view(memory: mmap.mmap, start: int, entry: dict[str, Any]) -> torch.Tensor | None:
    """Returns None if the tensor has no elements."""
    at, end = entry["data_offsets"]
    dtype = DTYPES[entry["dtype"]]
    if at == end:
        return None
    count = (end - at) // torch.empty(0, dtype=dtype).element_size()
    flat = torch.frombuffer(memory, dtype=dtype, count=count, offset=start + at)
    return flat.reshape(entry["shape"])
