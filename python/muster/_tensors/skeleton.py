"""Nested state, such as `state_dict` returns, taken apart into tensors by name and the rest."""

import copy
import pickle
from typing import Any, Iterator

import torch

from .layouts import decompose, is_dense, permuted_strides, with_strides
from .memory import view_of
from .parts import Part, is_tensor, local
from .tensors import as_bytes, plain

# Where the rest travels when only tensors can.
REST = "muster.rest"


class Place:
    """Stands where a tensor was."""

    __module__ = "muster.skeleton"  # part of the checkpoint format; see _aliases.py and the Java class StateDicts

    strides = None  # unless the tensor is permuted

    def __init__(self, name, tensor):
        self.name = name
        self.shape = tuple(tensor.shape)
        self.dtype = tensor.dtype
        strides = permuted_strides(tensor)
        if strides:
            self.strides = strides

    def empty(self, device="cpu"):
        return plain(torch.empty(self.shape, dtype=self.dtype, device=device))

    def fill(self, found):
        tensor = found[self.name]
        if type(tensor) is not torch.Tensor:
            return tensor  # a part has a shape of its own
        if tensor.dtype != self.dtype:
            tensor = tensor.view(self.dtype)
        return with_strides(tensor.reshape(self.shape), self.strides)


class Composite:
    """Stands where a tensor was that consists of others, such as the indices and values of a sparse one."""

    __module__ = "muster.skeleton"

    def __init__(self, tensor: torch.Tensor, build: Any, components: Any) -> None:
        self.shape = tuple(tensor.shape)
        self.dtype = tensor.dtype
        self.build = build
        self.components = components

    def fill(self, found: Any) -> Any:
        return self.build(join(self.components, found))


def split(value, name, found):
    """The rest; adds what this rank holds of the tensors to `found`."""
    if type(value) is torch.Tensor and is_dense(value):
        found[name] = plain(value.detach() if value.requires_grad else value)
        return Place(name, value)
    if not is_tensor(value):
        return _like(value, lambda key, inner: split(inner, f"{name}/{key}", found))
    own = local(value)
    if is_dense(own.tensor if isinstance(own, Part) else own):
        found[name] = own if isinstance(own, Part) else plain(own.detach())
        return Place(name, value)
    if own is not value or isinstance(own, Part):
        kind = type(own.tensor if isinstance(own, Part) else own).__name__
        raise NotImplementedError(f"`{name}` is both sharded and sparse or quantized ({kind}), which a snapshot cannot hold")
    own = value.detach() if value.requires_grad else value
    decomposition = decompose(own)
    if decomposition is None:
        return own  # pickled with the rest, as `torch.save` would
    build, components = decomposition
    return Composite(own, build, split(components, name, found))


def join(value, found):
    """The inverse."""
    if isinstance(value, (Place, Composite)):
        return value.fill(found)
    return _like(value, lambda _, inner: join(inner, found))


def _like(value, change):
    """The same container, whatever its class keeps beside its items, with other items."""
    if isinstance(value, dict):
        same = copy.copy(value)
        for key, inner in value.items():
            same[key] = change(key, inner)
        return same
    if isinstance(value, (list, tuple)):
        items = [change(i, inner) for i, inner in enumerate(value)]
        return type(value)(*items) if hasattr(value, "_fields") else type(value)(items)
    return value


def leaves(value, name=""):
    """Tensors and places with their names, as `split` gives them."""
    if is_tensor(value) or isinstance(value, (Place, Composite)):
        yield name, value
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from leaves(inner, f"{name}/{key}")
    elif isinstance(value, (list, tuple)):
        for i, inner in enumerate(value):
            yield from leaves(inner, f"{name}/{i}")


def places(rest: Any) -> Iterator[Place]:
    """One for each tensor that `split` has added to `found`, in the same order on all ranks."""
    for _, leaf in leaves(rest):
        if isinstance(leaf, Composite):
            yield from places(leaf.components)
        elif isinstance(leaf, Place):
            yield leaf


def pack(rest):
    """Padded, because a snapshot whose size changes is allocated again."""
    content = bytearray(pickle.dumps(rest))
    unit = max(1 << 10, 1 << max(0, len(content).bit_length() - 3))
    return torch.frombuffer(content + bytes(-len(content) % unit), dtype=torch.uint8)


def unpack(tensor):
    raw = as_bytes(tensor)
    return pickle.loads(view_of(raw))
