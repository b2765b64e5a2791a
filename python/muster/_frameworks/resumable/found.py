"""Finds the models, optimizers and data that the variables of a loop lead to."""

from __future__ import annotations

import gc
import types
from collections.abc import Collection, Mapping
from typing import Any

import torch
from torch.utils.data import DataLoader, Dataset, Sampler

from ..._objects.graph import ENTRIES_MAX, is_copyable_iterator
from ..._objects.nodes import attributes_of
from ..._objects.ownership import (
    STATELESS,
    Owner,
    comes_from,
    declared_stateless,
    is_iterator,
    is_scripts,
    own_attributes,
    owner_of,
)
from ..._objects.walker import Walker, unused
from ..rewritten.passes import is_loader
from . import colossal, queues
from .items import Kept, unwrapped

WRAPPERS = ("accelerate.optimizer.", "lightning.fabric.wrappers.", "lightning_fabric.wrappers.")  # they only pass an optimizer's calls on
SHARDING = "torch.distributed.optim.zero_redundancy_optimizer."


class Found(Walker):
    """variables: by name
    skipped: objects that are not entered

    optimizers: the optimizers whose `state_dict` has their state
    sharding: the optimizers that leave this rank's part to their `optim`
    boosted: the wrappers of Colossal-AI around optimizers
    stateful: by path, the gradient scalers
    iterators: by path, the iterators that cannot be copied, such as generators
    kept: by path, objects whose state counts as the script's, although only a wrapper leads to them
    queues: by path, the queues of threads and processes
    slots: by an iterator's address, where it is held
    """

    def __init__(self, variables: Mapping[str, Any], skipped: Collection[Any]) -> None:
        super().__init__()
        self.models: list[torch.nn.Module] = []
        self.optimizers: list[torch.optim.Optimizer] = []
        self.sharding: list[Any] = []
        self.wrappers: list[Any] = []
        self.boosted: list[Any] = []
        self.stateful: dict[str, Any] = {}
        self.loaders: dict[str, Any] = {}
        self.iterators: dict[str, Any] = {}
        self.queues: dict[str, Any] = {}
        self.kept: dict[str, Any] = {}
        self.slots: dict[int, list[tuple[dict[Any, Any], Any]]] = {}
        self._skipped = set(map(id, (*skipped, *declared_stateless)))
        self._waiting += [(name, variables[name], None) for name in sorted(variables)]
        self._drain()

    def _admit(self, path: str, value: Any, context: Any) -> str | None:
        path = unused(path, self.objects)
        self.note(path, value)
        return None if id(value) in self._skipped else path

    def _add_container(self, path: str, container: Any, context: Any) -> None:
        if len(container) <= ENTRIES_MAX and not isinstance(container, set):
            self._note_slots(container if isinstance(container, dict) else {})
            super()._add_container(path, container, context)

    def _note_slots(self, holder: dict[Any, Any]) -> None:
        for key, value in dict.items(holder):
            if is_iterator(type(value)):
                self.slots.setdefault(id(value), []).append((holder, key))

    def _add_code(self, path: str, code: Any, context: Any) -> None:
        if type(code) is types.FunctionType and is_scripts(code.__globals__.get("__name__")):
            cells = zip(code.__code__.co_freevars, code.__closure__ or ())
            self._waiting += [(f"{path}<{name}>", each, None) for name, cell in cells for each in gc.get_referents(cell)]

    def _add_object(self, path: str, value: Any, context: Any) -> None:
        kind = type(value)
        if kind is Kept:
            self.kept[f"{path}<items>"] = unwrapped(value)
            self._waiting.append((f"{path}<items>", unwrapped(value), None))
        elif issubclass(kind, torch.nn.Module):
            if next(value.parameters(), None) is not None or next(value.buffers(), None) is not None:
                self.models.append(value)
        elif issubclass(kind, torch.optim.Optimizer):
            group = self.sharding if comes_from(kind, SHARDING) else self.wrappers if comes_from(kind, WRAPPERS) else self.optimizers
            group.append(value)
            self._enter_attributes(path, value)
        elif is_loader(value):
            self.loaders[path] = value
            if issubclass(kind, DataLoader) and is_scripts(kind.__module__):
                self._note_slots(vars(value))
                own = [name for name in filter(own_attributes(value), sorted(vars(value))) if is_iterator(type(vars(value)[name]))]
                self._waiting += [(f"{path}.{name}", vars(value)[name], None) for name in own]
        elif comes_from(kind, queues.CLASSES) and hasattr(kind, "get"):
            self.queues[path] = value
        elif owner_of(kind) is Owner.PROCESS or comes_from(kind, STATELESS) or issubclass(kind, (Dataset, Sampler)):
            return
        elif is_iterator(kind):
            if not is_copyable_iterator(value) and not _is_walked(value):
                self.iterators[path] = value
        else:
            if issubclass(kind, torch.amp.GradScaler):
                self.stateful[path] = value
            elif comes_from(kind, colossal.SCALER):  # its `state_dict` lacks its counters
                self.kept[path] = value
            elif comes_from(kind, colossal.WRAPPER):
                self.boosted.append(value)
            self._enter_attributes(path, value)

    def _enter_attributes(self, path: str, value: Any) -> None:
        attributes = attributes_of(value) or {}
        self._note_slots(attributes)
        names = attributes.keys() - ({"state", "param_groups"} if isinstance(value, torch.optim.Optimizer) else set())
        self._waiting += [(f"{path}.{name}", attributes[name], None) for name in sorted(names, key=str)]


def _is_walked(iterator: Any) -> bool:
    """An iterator of the script's own class is restored by its attributes, unless it reads a loader or another iterator."""
    attributes = attributes_of(iterator)
    if attributes is None or not is_scripts(type(iterator).__module__):
        return False
    return not any(is_loader(each) or is_iterator(type(each)) for each in attributes.values())
