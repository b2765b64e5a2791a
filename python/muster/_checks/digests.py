"""Digests of parameters and optimizer state, computed on the device that holds them.

A tensor's elements are read as integers and summed in columns, and the digest is a weighted sum of the columns. Any change of
a single element changes the digest. A plain sum would miss a faulty bit lane, whose flips in both directions cancel. A small
tensor on the CPU gets a CRC instead, because an operator call costs more than reading the tensor.
"""

from __future__ import annotations

import ctypes
import functools
import random
import zlib
from collections.abc import Iterable
from typing import Any, List, NamedTuple, Tuple, Union

import torch

from .._overhead.budget import budget
from .._state.rollback import as_integers
from .._state.state import State
from .._tensors import readback
from .._tensors.memory import size_of
from .._tensors.parts import Part, local, stored

COLUMNS = 4093  # a prime, so that elements at a regular distance fall into different columns
ROWS_AT_ONCE = 8  # A CPU prefetches this many rows; summing all rows at once takes half as long again.
CRC_BYTES_MAX = 64 << 10

Digest = Union[int, torch.Tensor]


@functools.lru_cache(maxsize=None)
def _weights(device: torch.device) -> torch.Tensor:
    draws = random.Random(0)
    return torch.tensor([draws.getrandbits(63) | 1 for _ in range(COLUMNS)], dtype=torch.int64, device=device)


def checksum(tensor: torch.Tensor) -> torch.Tensor | None:
    """Does not depend on the tensor's strides. None if its elements cannot be read."""
    integers = as_integers(tensor)
    if integers is None:
        return None
    flat, weights = integers.reshape(-1), _weights(tensor.device)
    rows, remainder = divmod(len(flat), COLUMNS)
    digest = (flat[rows * COLUMNS :] * weights[:remainder]).sum()
    if rows:
        digest += (_column_sums(flat[: rows * COLUMNS].view(rows, COLUMNS)) * weights).sum()
    return digest


def _digest(tensor: torch.Tensor) -> Digest | None:
    size = size_of(tensor)
    if size <= CRC_BYTES_MAX and tensor.is_cpu and tensor.data_ptr() and not tensor.is_quantized:
        dense = tensor if tensor.is_contiguous() else tensor.detach().contiguous()
        return zlib.crc32(ctypes.string_at(dense.data_ptr(), size))
    if tensor.is_cuda:
        budget.read_on_device(size)
    return checksum(tensor)


def _column_sums(table: torch.Tensor) -> torch.Tensor:
    blocked = 0 if table.is_cuda else len(table) - len(table) % ROWS_AT_ONCE
    if not blocked:
        return table.sum(0, dtype=table.dtype)
    blocks = table[:blocked].view(-1, ROWS_AT_ONCE, COLUMNS).sum(1, dtype=table.dtype)
    return blocks.sum(0, dtype=table.dtype) + table[blocked:].sum(0, dtype=table.dtype)


class Name(NamedTuple):
    """A parameter, or the optimizer's tensor `key` for it."""

    parameter: str
    key: str = ""

    def __str__(self) -> str:
        return f"{self.key} of {self.parameter}" if self.key else self.parameter

    def layer(self) -> str:
        """The name of the module that has the parameter."""
        return self.parameter.rpartition(".")[0] or self.parameter


class Piece(NamedTuple):
    """The rows of a tensor between two fractions of its length."""

    name: Name
    begin: float = 0.0
    end: float = 1.0


class Tensors:
    """This rank's part of a state's parameters and optimizer state. Buffers are left out: they differ between ranks."""

    def __init__(self, state: State) -> None:
        names: dict[torch.Tensor, str] = {}
        for prefix, model in state.models().items():
            for key, parameter in model.named_parameters():
                names.setdefault(parameter, f"{prefix}.{key}")
        for index, parameter in enumerate(state.trained()):
            names.setdefault(parameter, f"parameter {index}")
        for layer in state.layers():
            if getattr(layer, "max_norm", None) is not None:  # Each rank renormalizes the rows of an embedding that it looks up.
                names.pop(getattr(layer, "weight", None), None)  # type: ignore[arg-type]
        self._parameters = {name: parameter for parameter, name in names.items()}
        self._optimizers = state.optimizers

    def names(self) -> list[Name]:
        """Optimizers create their tensors during training."""
        found = [Name(name) for name in self._parameters]
        for name, parameter in self._parameters.items():
            entries = self._state_of(parameter).items()
            found += [Name(name, key) for key, value in entries if isinstance(key, str) and isinstance(value, torch.Tensor)]
        return found

    def _state_of(self, parameter: torch.Tensor) -> dict[str, Any]:
        for optimizer in self._optimizers:
            state = getattr(optimizer, "state", {}).get(parameter)  # a wrapper may have none
            if isinstance(state, dict):
                return state
        return {}

    def _whole(self, name: Name) -> Any:
        parameter = self._parameters.get(name.parameter)
        return self._state_of(parameter).get(name.key) if name.key and parameter is not None else parameter

    def get(self, name: Name) -> torch.Tensor | None:
        """This rank's part; None if it has none that could be read."""
        value = stored(self._whole(name))
        if type(value) not in (torch.Tensor, torch.nn.Parameter) or value.layout != torch.strided or not value.numel():
            return None
        return torch.view_as_real(value.detach().resolve_conj()) if value.is_complex() else value

    def versions(self) -> dict[str, int]:
        """By parameter, PyTorch's count of the operations that have changed the parameter in place, except through `.data`."""
        return {name: parameter._version for name, parameter in self._parameters.items() if not parameter.is_inference()}

    def layout(self, name: Name) -> str:
        """Equal on ranks that hold the same part of the tensor."""
        with torch.no_grad():
            own = local(self._whole(name))
        return f"{own.dtype} {own.offset} {tuple(own.tensor.shape)}" if isinstance(own, Part) else f"{own.dtype} {tuple(own.shape)}"

    def digests(self, pieces: Iterable[Piece]) -> dict[Piece, Digest]:
        """Does not wait for the device."""
        found = {}
        for piece in pieces:
            tensor = self.get(piece.name)
            if tensor is not None and tensor.dim() and piece.end - piece.begin < 1:
                tensor = tensor.detach()[int(piece.begin * len(tensor)) : int(piece.end * len(tensor))]
            digest = None if tensor is None else _digest(tensor)
            if digest is not None:
                found[piece] = digest
        return found


Stacks = List[Tuple[List[Piece], torch.Tensor]]  # digests, by device and type


def begin_reading(digests: dict[Piece, Any]) -> Stacks:
    """Queues the copies of the digests to the host."""
    alike: dict[Any, list[Piece]] = {}
    for piece, digest in digests.items():
        alike.setdefault(None if isinstance(digest, int) else (digest.device, digest.dtype), []).append(piece)
    on_host = alike.pop(None, [])
    stacks = [(pieces, readback.begin(torch.stack([digests[piece] for piece in pieces]))) for pieces in alike.values()]
    return [*stacks, (on_host, torch.tensor([digests[piece] for piece in on_host], device="cpu"))] if on_host else stacks


def values_in(stacks: Stacks) -> dict[Piece, int]:
    return {piece: value for pieces, stack in stacks for piece, value in zip(pieces, readback.read(stack).tolist())}


def read(digests: dict[Piece, Digest]) -> dict[Piece, int]:
    """Waits for the device."""
    return values_in(begin_reading(digests))


def slices(sizes: dict[Name, int], count: int) -> list[list[Piece]]:
    """Cuts tensors of these sizes into `count` slices of the same size."""
    total, at = sum(sizes.values()), 0
    found: list[list[Piece]] = [[] for _ in range(count)]
    for name, size in sorted(sizes.items()):
        for index in range(at * count // total, ((at + size) * count - 1) // total + 1):
            begin, end = max(at * count, index * total), min((at + size) * count, (index + 1) * total)
            found[index].append(Piece(name, (begin - at * count) / (size * count), (end - at * count) / (size * count)))
        at += size
    return found
