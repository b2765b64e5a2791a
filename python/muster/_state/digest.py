"""Digests of datasets and arguments, by which processes compare the results of their preludes.

A digest is taken from the structure of an object and from samples of its content. No code of the script runs: a `__getitem__`
could draw random numbers or read from a slow storage.
"""

from __future__ import annotations

import collections
import enum
import hashlib
import itertools
import os
import sys
import types
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from .rng import Generator, is_generator

DIGEST_BYTES = 16
SAMPLES = 64  # of each sequence
DEPTH_MAX = 10
PARTS_MAX = 50_000
TEXT_MAX = 4096
PLAIN = (type(None), bool, int, float, complex, enum.Enum, os.PathLike, range, torch.dtype)
NAMED = (type, types.FunctionType, types.BuiltinFunctionType, types.MethodType, types.ModuleType)

# An upgrade of one of these libraries may change the digests of the same script's arguments and data.
LIBRARIES = ("accelerate", "datasets", "lightning", "numpy", "pandas", "pytorch_lightning", "torch", "transformers", "trl")

# The objects of these packages hold caches, handles and counters, and no data.
OPAQUE = ("transformers", "tokenizers", "accelerate", "logging", "threading", "multiprocessing", "queue", "tempfile", "fsspec", "tqdm")

# Attributes that differ between processes with equal data.
VOLATILE = ("fingerprint", "cache", "pid", "lock", "token_per_repo")


def digest(value: Any) -> bytes:
    """The same in all processes for objects that were built in the same way."""
    hashed = hashlib.blake2b(digest_size=DIGEST_BYTES)
    for part in itertools.islice(_parts(value, ()), PARTS_MAX):
        hashed.update(part.encode(errors="replace") + b"\0")
    return hashed.digest()


def _parts(value: Any, above: tuple[int, ...]) -> Iterator[str]:
    if isinstance(value, PLAIN):
        yield repr(value)
    elif isinstance(value, (str, bytes, bytearray)):
        yield f"{len(value)} {value[:: len(value) // TEXT_MAX + 1]!r}"
    elif isinstance(value, NAMED):
        yield str(getattr(value, "__qualname__", ""))
    else:
        yield type(value).__qualname__
        if len(above) < DEPTH_MAX and id(value) not in above:
            for child in _children(value):
                yield from _parts(child, (*above, id(value)))


def _children(value: Any) -> Sequence[Any]:
    package = type(value).__module__.partition(".")[0]
    if isinstance(value, torch.Tensor):
        return [repr((tuple(value.shape), value.dtype, _elements(value)))]
    if isinstance(value, (list, tuple)):
        base: Any = list if isinstance(value, list) else tuple
        size = base.__len__(value)
        return [size, *(base.__getitem__(value, at) for at in _positions(size))]
    if isinstance(value, collections.UserDict):  # a tokenizer's output
        return [value.data]
    if isinstance(value, dict):
        items = list(dict.items(value))
        if len(items) <= PARTS_MAX and all(isinstance(key, str) for key, _ in items):
            items.sort(key=lambda item: item[0])
        return [len(items), *(items if len(items) <= 4 * SAMPLES else [items[at] for at in _positions(len(items))])]
    if isinstance(value, (set, frozenset)):
        return [len(value)]
    if is_generator(value):
        return [Generator(value).state_dict()]
    if _is(value, "numpy", "ndarray") or _is(value, "numpy", "generic"):
        return [value.shape, str(value.dtype), value.flat[_positions(value.size)].tolist()]
    if _is(value, "pandas", "DataFrame") or _is(value, "pandas", "Series"):
        return [value.shape, value.iloc[_positions(len(value))].to_numpy()]
    if _is(value, "datasets", "Dataset"):
        return [len(value), *_rows(value)]
    if package in OPAQUE or isinstance(value, torch.nn.Module):
        return []
    attributes = getattr(value, "__dict__", {})
    return [(name, attributes[name]) for name in sorted(attributes) if not any(word in name for word in VOLATILE)]


def _is(value: Any, module: str, name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def _positions(size: int) -> list[int]:
    """Evenly spread indices, including the first and the last."""
    return list(range(size)) if size <= SAMPLES else [at * (size - 1) // (SAMPLES - 1) for at in range(SAMPLES)]


def _elements(tensor: torch.Tensor) -> Any:
    if type(tensor) is not torch.Tensor or tensor.layout != torch.strided or tensor.is_meta or tensor.is_quantized:
        return None
    if tensor.numel() <= SAMPLES:
        return tensor.tolist()
    flat, indices = torch.tensor(_positions(tensor.numel())), []
    for size in reversed(tensor.shape):  # flattening would copy a tensor that is not contiguous
        indices.append(flat % size)
        flat = torch.div(flat, size, rounding_mode="floor")
    return tensor.detach()[tuple(reversed(indices))].tolist()


def _rows(dataset: Any) -> Iterator[Any]:
    """Reads the rows from the Arrow table, so that no transform runs and no image is decoded."""
    indices = getattr(dataset, "_indices", None)
    for at in _positions(len(dataset))[:: SAMPLES // 16]:
        row = at if indices is None else indices.fast_slice(at, 1).column(0)[0].as_py()
        yield repr(dataset.data.fast_slice(row, 1).to_pydict())
