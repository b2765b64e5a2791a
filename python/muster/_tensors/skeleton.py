"""Nested state, such as `state_dict` returns, taken apart into tensors by name and the rest."""

import copy
import pickle

import torch

from .memory import view_of
from .parts import Part, is_tensor, local
from .tensors import as_bytes, plain

# Where the rest travels when only tensors can.
REST = "muster.rest"


class Place:
    """Stands where a tensor was."""

    __module__ = "muster.skeleton"  # part of the checkpoint format; see _aliases.py and the Java class StateDicts

    def __init__(self, name, tensor):
        self.name = name
        self.shape = tuple(tensor.shape)
        self.dtype = tensor.dtype

    def empty(self, device="cpu"):
        return plain(torch.empty(self.shape, dtype=self.dtype, device=device))

    def fill(self, found):
        tensor = found[self.name]
        if type(tensor) is not torch.Tensor:
            return tensor  # a part has a shape of its own
        if tensor.dtype != self.dtype:
            tensor = tensor.view(self.dtype)
        return tensor.reshape(self.shape)


def split(value, name, found):
    """The rest; adds what this rank holds of the tensors to `found`."""
    if type(value) is torch.Tensor:
        found[name] = plain(value.detach() if value.requires_grad else value)
        return Place(name, value)
    if is_tensor(value):
        own = local(value)
        found[name] = own if isinstance(own, Part) else plain(own.detach())
        return Place(name, value)
    return _like(value, lambda key, inner: split(inner, f"{name}/{key}", found))


def join(value, found):
    """The inverse."""
    if isinstance(value, Place):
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
    if is_tensor(value) or isinstance(value, Place):
        yield name, value
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from leaves(inner, f"{name}/{key}")
    elif isinstance(value, (list, tuple)):
        for i, inner in enumerate(value):
            yield from leaves(inner, f"{name}/{i}")


def pack(rest):
    """Padded, because a snapshot whose size changes is allocated again."""
    content = bytearray(pickle.dumps(rest))
    unit = max(1 << 10, 1 << max(0, len(content).bit_length() - 3))
    return torch.frombuffer(content + bytes(-len(content) % unit), dtype=torch.uint8)


def unpack(tensor):
    raw = as_bytes(tensor)
    return pickle.loads(view_of(raw))
