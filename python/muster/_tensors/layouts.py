"""Tensors whose value is not the bytes at their address: sparse and quantized ones, subclasses that wrap others, and special views."""

from __future__ import annotations

import contextlib
import functools
from typing import Any, Callable, Dict, Tuple

import torch

Components = Dict[str, torch.Tensor]
Decomposition = Tuple[Callable[[Components], torch.Tensor], Components]

_BY_ROWS = ("sparse_csr", "sparse_bsr")
_BY_COLUMNS = ("sparse_csc", "sparse_bsc")


def is_dense(tensor: torch.Tensor) -> bool:
    """Whether a copy into an ordinary tensor of its type and shape loses nothing."""
    if tensor.layout != torch.strided or tensor.is_quantized or tensor.is_nested or tensor.is_meta:
        return False
    if type(tensor) is torch.Tensor or not hasattr(tensor, "__tensor_flatten__"):
        return True
    first = next(iter(_wrapped(tensor)[0].values()), None)  # a weight for float8 training wraps its unrounded self, then a cached scale
    return first is not None and (first.dtype, first.shape) == (tensor.dtype, tensor.shape) and is_dense(first)


def is_writable(tensor: torch.Tensor) -> bool:
    """Whether it is an ordinary tensor, into whose memory its elements can be received."""
    is_ordinary = type(tensor) is torch.Tensor and is_dense(tensor)
    return is_ordinary and not (tensor.is_conj() or tensor.is_neg() or tensor.is_inference() or _expanded_dimensions(tensor))


def resolved(tensor: torch.Tensor) -> torch.Tensor:
    """A copy of a view that conjugates or negates when it is read, as `z.conj()` does; any other tensor itself."""
    return tensor.detach().resolve_conj().resolve_neg() if tensor.is_conj() or tensor.is_neg() else tensor


def permuted_strides(tensor: torch.Tensor) -> tuple[int, ...] | None:
    """Returns the strides of a tensor whose dimensions are permuted in memory, as with `channels_last`. Kernels round by that order."""
    if type(tensor) not in (torch.Tensor, torch.nn.Parameter) or tensor.is_contiguous():
        return None
    order = sorted(range(tensor.dim()), key=tensor.stride, reverse=True)
    return tuple(tensor.stride()) if tensor.permute(order).is_contiguous() else None


def with_strides(tensor: torch.Tensor, strides: tuple[int, ...] | None) -> torch.Tensor:
    """strides: as `permuted_strides` gives them"""
    if strides is None or tensor.stride() == strides:
        return tensor
    return torch.empty_strided(tensor.shape, strides, dtype=tensor.dtype, device=tensor.device).copy_(tensor)


def overwrite(tensor: torch.Tensor, value: torch.Tensor) -> None:
    """As `tensor.copy_(value)`, also for an expanded tensor and for one that an evaluation has made in inference mode."""
    mode: Any = torch.inference_mode() if tensor.is_inference() else contextlib.nullcontext()
    with mode:
        for dimension in _expanded_dimensions(tensor):
            first = value.narrow(dimension, 0, 1)
            if torch.equal(first.expand_as(value), value):  # otherwise the tensor cannot hold the value, and `copy_` raises
                tensor, value = tensor.narrow(dimension, 0, 1), first
        tensor.copy_(value)


def _expanded_dimensions(tensor: torch.Tensor) -> list[int]:
    if type(tensor) not in (torch.Tensor, torch.nn.Parameter) or not is_dense(tensor) or 0 not in tensor.stride():
        return []
    return [at for at, (size, stride) in enumerate(zip(tensor.shape, tensor.stride())) if size > 1 and not stride]


def decompose(tensor: torch.Tensor) -> Decomposition | None:
    """Splits a non-dense tensor into a picklable function that builds it and that function's tensors, which share its memory.
    None if it has no such tensors."""
    layout, shape = str(tensor.layout)[len("torch.") :], () if tensor.is_nested else tuple(tensor.shape)
    if layout == "sparse_coo":
        return functools.partial(_coordinates, shape, tensor.is_coalesced()), {"indices": tensor._indices(), "values": tensor._values()}
    if layout in (*_BY_ROWS, *_BY_COLUMNS):
        outer = tensor.crow_indices() if layout in _BY_ROWS else tensor.ccol_indices()
        inner = tensor.col_indices() if layout in _BY_ROWS else tensor.row_indices()
        return functools.partial(_compressed, shape, layout), {"outer": outer, "inner": inner, "values": tensor.values()}
    if hasattr(tensor, "__tensor_flatten__") and not tensor.is_nested:
        components, context = _wrapped(tensor)
        return functools.partial(_subclass, type(tensor), context, shape, tensor.stride()), components
    return None


def _wrapped(tensor: Any) -> tuple[Components, Any]:
    """By the protocol of `torch.compile` for subclasses, such as the 8-bit optimizer state of torchao."""
    names, context = tensor.__tensor_flatten__()
    return {name: getattr(tensor, name) for name in names}, context


def _coordinates(shape: tuple[int, ...], is_coalesced: bool, components: Components) -> torch.Tensor:
    return torch.sparse_coo_tensor(components["indices"], components["values"], shape)._coalesced_(is_coalesced)


def _compressed(shape: tuple[int, ...], layout: str, components: Components) -> torch.Tensor:
    outer, inner, values = components["outer"], components["inner"], components["values"]
    return torch.sparse_compressed_tensor(outer, inner, values, shape, layout=getattr(torch, layout))


def _subclass(kind: Any, context: Any, shape: tuple[int, ...], strides: tuple[int, ...], components: Components) -> torch.Tensor:
    tensor: torch.Tensor = kind.__tensor_unflatten__(components, context, torch.Size(shape), strides)
    return tensor


for _builder in (_coordinates, _compressed, _subclass):
    _builder.__module__ = "muster.layouts"  # part of the checkpoint format; see _aliases.py
