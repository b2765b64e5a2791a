"""Records the variables of a training loop, and puts them back."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Iterator, MutableMapping
from typing import Any, Callable

import torch

from ..._objects.whole import SCALARS
from ..._objects.whole_copies import WholeCopier
from ..._state.layers import LayerCache, trainable
from ..._tensors.readback import Contents
from . import passes
from .inventory import Inventory


class Scope:
    """Some variables of a running function or of the module.

    access: a function that was defined there and names them
    """

    def __init__(self, access: Any, names: tuple[str, ...], only_globals: bool = False) -> None:
        self._names, self._globals = names, access.__globals__
        self._cells = {} if only_globals else dict(zip(access.__code__.co_freevars, access.__closure__ or ()))

    def read(self) -> dict[str, Any]:
        """The values of the variables that are bound, by name."""
        values = {name: self._globals[name] for name in self._names if name in self._globals and name not in self._cells}
        for name, cell in self._cells.items():
            with contextlib.suppress(ValueError):
                values[name] = cell.cell_contents
        return values

    def write(self, values: dict[str, Any]) -> None:
        for name in values.keys() & set(self._names):
            if name in self._cells:
                self._cells[name].cell_contents = values[name]
            else:
                self._globals[name] = values[name]


class Recorder:
    """Copies the variables together with the inventory, and with the modes of its layers and parameters.

    derive: for a loader that a framework has made from another one, the call that makes it again; otherwise None
    """

    def __init__(self, inventory: Inventory, derive: Callable[[Any], Any]) -> None:
        self._inventory = inventory
        self._layers = LayerCache(inventory.layers)
        self.copier = WholeCopier(inventory, functools.partial(_reduced, derive))

    def dumps(self, scopes: list[dict[str, Any]], on_host: Contents | None = None) -> bytes:
        """on_host: the GPU tensors that have been read"""
        return self.copier.dumps(scopes, (self._layers.modes(), trainable(self._inventory.parameters)), on_host)

    def loads(self, record: bytes, device: torch.device) -> list[dict[str, Any]]:
        """Restores the inventory, and returns the variables."""
        scopes, (training, flags) = self.copier.loads(record, device)
        for layer, mode in zip(self._inventory.layers, training):
            vars(layer)["training"] = bool(mode)
        for parameter, flag in zip(self._inventory.parameters, flags):
            parameter.requires_grad_(bool(flag))
        return scopes


def _reduced(derive: Callable[[Any], Any], value: Any) -> Any:
    """Returns how to pickle an object that the loop has made, or None if pickle needs no help."""
    if isinstance(value, torch.optim.Optimizer):
        raise TypeError("it is an optimizer that was made inside the loop")
    if passes.is_loader(value):
        derived = derive(value)
        if derived is None:
            raise TypeError("its loader was made inside the loop")
        return derived
    is_bar = "tqdm.std" in sys.modules and isinstance(value, sys.modules["tqdm.std"].tqdm)
    return passes.reduce_bar(value) if is_bar else None


def settings(scopes: list[dict[str, Any]], inventory: Inventory) -> Iterator[tuple[str, MutableMapping[str, Any], str]]:
    """Where scalars are, such as the script's arguments: a key, and a mapping with the name in it."""
    holders = {**{str(number): scope for number, scope in enumerate(scopes)}, **inventory.containers}
    for key, holder in holders.items():
        if isinstance(holder, dict):
            yield from ((f"{key} {name}", holder, name) for name, value in holder.items() if isinstance(value, SCALARS))
