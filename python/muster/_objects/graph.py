"""The objects that a script can reach when training begins, each under a path that is the same in every process."""

from __future__ import annotations

import enum
import functools
import gc
import random
import sys
import types
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch.utils.data import Dataset, Sampler

from .._data.batch_norms import is_norm
from .._state import rng, scalers
from . import arrays, iterator_copies, nodes
from .entries import Entries
from .nodes import Attributes, Gone, Node, attributes_of
from .ownership import (
    CONTAINERS,
    PLAIN,
    Owner,
    assigned_names,
    declared_stateless,
    framework_attributes,
    is_iterator,
    is_scripts,
    is_wiring,
    own_attributes,
    owner_of,
)
from .walker import FROZEN_DICTS, Walker, unused

ENTRIES_MAX = 1024  # of a container whose entries are walked
NESTING_MAX = 2  # containers around an object that does not count as data
EDITED_MAX = 100_000  # entries of all longer containers together, whose fields are followed
REFERENCES_MAX = 10_000  # in the containers that each sweep compares; containers farther from the roots are quiet
ARRAYS_MAX = 512  # that each sweep reads; further arrays are quiet, and so are the arrays in a list of samples
COPIED_BYTES_MAX, ALL_COPIED_BYTES_MAX = 1 << 20, 32 << 20
SUMMED_BYTES_MAX = 256 << 20  # of all arrays

OF_LAYERS = frozenset(vars(torch.nn.Module()))
OF_OPTIMIZERS = ("state", "param_groups", "defaults", "_opt_called", "_step_count")
OF_SAMPLERS = ("epoch", "_epoch", "seed")  # the position in the data restores these attributes


class Roots(NamedTuple):
    """What an adapter knows about a script's objects. All modules of the script, and its running functions, are further roots.

    objects: by names that are the same in every process
    models, optimizers, restored: `run.restore` or the adapter restores their tensors, and the whole state of `restored`
    ignored: by name in `objects`, further attributes that the adapter restores
    pinned: likewise, attributes that are state although the framework assigns them
    settings: objects of the framework, whose numbers count if the script's code assigns an attribute of that name
    loop: the module whose variables the adapter restores, with those of the running functions
    held: by path, the objects that these variables lead to and the adapter does not record, such as a closure
    loaders: by path, the script's subclasses of `DataLoader` whose own attributes are state
    """

    objects: Mapping[str, Any]
    models: Sequence[torch.nn.Module] = ()
    optimizers: Sequence[torch.optim.Optimizer] = ()
    restored: Sequence[Any] = ()
    ignored: Mapping[str, Collection[str]] = types.MappingProxyType({})
    pinned: Mapping[str, Collection[str]] = types.MappingProxyType({})
    settings: Collection[str] = ()
    loop: str | None = None
    held: Mapping[str, Any] = types.MappingProxyType({})
    loaders: Mapping[str, Any] = types.MappingProxyType({})


class Graph(Walker):
    """Takes the baseline of all objects that belong to the script, nearest objects first.

    The context of an object is its state slot: the node and the key that hold the object, if it can be replaced there.

    nodes: by path
    models: the models of the roots
    skipped: the first path in the script's data that was left out, after `data_objects_max` objects, so that the walk reaches the rest
    """

    data_objects_max = Walker.objects_max
    objects_max = 2 * data_objects_max
    tuple_entries_max = ENTRIES_MAX

    def __init__(self, roots: Roots) -> None:
        super().__init__()
        self.nodes: dict[str, Node] = {}
        self.models = roots.models
        numpy = sys.modules.get("numpy.random")
        defaults = [random.getstate.__self__, torch.default_generator, numpy and numpy.get_state.__self__]  # type: ignore[attr-defined]
        self._closed = set(map(id, (*roots.restored, *roots.loaders.values(), *declared_stateless, *defaults)))
        self._layers = {id(layer) for model in roots.models for layer in model.modules()}
        trained = [parameter for each in roots.optimizers for group in each.param_groups for parameter in group["params"]]
        buffers = torch.nn.Module.buffers  # Megatron's DDP has a list of that name
        states = [state for each in roots.optimizers for state in getattr(each, "state", {}).values() if isinstance(state, dict)]
        moments = [each for state in states for each in state.values() if torch.is_tensor(each)]  # a loaded checkpoint may share them
        held = [*trained, *moments, *(tensor for model in roots.models for tensor in (*model.parameters(), *buffers(model)))]
        self._held = {tensor.data_ptr() for tensor in held if arrays.is_array(tensor)}
        self._optimizers = set(map(id, roots.optimizers))
        self._lent = scalers.LENT if any(map(scalers.is_scaling, roots.restored)) else ()
        self._ignored = {f"<{name}>": keys for name, keys in roots.ignored.items()}
        self._assigned: set[str] = set()
        self._copied = self._summed = self._references = self._arrays = self._edited = 0
        self._samples: tuple[str, ...] = ()  # the path prefixes of the lists of samples
        self._long: set[str] = set()  # the paths of the containers with more entries than state usually has
        self.skipped: str | None = None
        self._walk(roots)

    def _walk(self, roots: Roots) -> None:
        named = {f"<{name}>": (name, value) for name, value in roots.objects.items() if value is not None}
        entered = {path: each for path, each in named.items() if self._note(path, each[1]) and each[0] not in roots.settings}
        for path, (name, value) in entered.items():
            if not issubclass(type(value), tuple):  # stored states name its entries by other paths
                self._enter(path, value)
            for key in roots.pinned.get(name, ()):
                self.nodes[f"{path}."].pin(key)  # type: ignore[attr-defined]
        self._waiting += [(f"<optimizer {number}>", each, None) for number, each in enumerate(roots.optimizers)]
        self._drain()
        self._add_modules(roots.loop)
        self._waiting += [(path, each, None) for path, each in roots.held.items()]
        self._drain()
        if not roots.loop:
            self._add_frames()
            self._drain()
        for path, loader in roots.loaders.items():
            self._add_attributes(f"<{path}>", vars(loader), own_attributes(loader))
        self._drain()
        for name in roots.settings:
            values = vars(roots.objects[name])
            keys = {key for key in self._assigned & values.keys() if type(values[key]) in PLAIN} - set(roots.ignored.get(name, ()))
            self.nodes[f"<{name}>."] = Attributes(values, keys.__contains__)

    def _add_modules(self, loop: str | None) -> None:
        for name in sorted(filter(is_scripts, list(sys.modules)), key=lambda name: (name != "__main__", name)):
            values = attributes_of(sys.modules[name]) or {}
            if values.get("__name__") != name or not self._note(f"{name}:", values):
                continue
            if name == loop:
                code = [key for key in sorted(values) if issubclass(type(values[key]), (type, types.FunctionType))]
                self._waiting += [(f"{name}.{key}", values[key], None) for key in code]
            else:
                self._add_attributes(name, values, lambda key: not key.startswith(("__", "_muster")))

    def _add_frames(self) -> None:
        frame: Any = sys._getframe()
        while frame:
            if is_scripts(frame.f_globals.get("__name__")):
                self._assigned |= assigned_names(frame.f_code)
                variables = {} if frame.f_locals is frame.f_globals else dict(frame.f_locals)
                self._waiting += [(f"{frame.f_code.co_name}().{key}", variables[key], None) for key in sorted(variables)]
            frame = frame.f_back

    def _note(self, path: str, value: Any) -> bool:
        """Returns whether the object is new, and is to be entered."""
        if id(value) in self.paths:
            return False
        self.note(path, value)
        return id(value) not in self._closed

    def _add_entries(self, path: str, content: Sequence[Any], context: Any, is_dict: bool = False) -> None:
        if len(content) > nodes.SAMPLES * (1 + is_dict):
            self._long.add(path)
        super()._add_entries(path, content, context, is_dict)

    def _is_data(self, path: str) -> bool:
        """Whether the object is within a long container, or within many containers."""
        parts = path.split("[")
        return len(parts) - 1 > NESTING_MAX or any("[".join(parts[:end]) in self._long for end in range(1, len(parts)))

    def _admit(self, path: str, value: Any, slot: Any) -> str | None:
        if len(self.objects) > self.data_objects_max and self._is_data(path):
            self.skipped = self.skipped or path
            return None
        kind = type(value)
        if issubclass(kind, (tuple, frozenset, *FROZEN_DICTS)):
            return path
        owner = owner_of(kind)
        is_opaque = is_iterator(kind) and (owner is Owner.FRAMEWORK or (owner is Owner.SCRIPT and attributes_of(value) is None))
        if is_opaque and slot and id(value) not in self._closed and is_copyable_iterator(value):
            slot[0].pin(slot[1])
            return None
        if issubclass(kind, torch.nn.parallel.DistributedDataParallel) or (issubclass(kind, torch.Tensor) and not arrays.is_array(value)):
            return None  # a reference would keep a reducer or a shard beyond its group
        path = unused(path, self.objects)
        if not self._note(path, value):
            return None
        if is_opaque:
            self.nodes[path] = nodes.OpaqueIterator(value)
        return path if owner is Owner.SCRIPT and not is_opaque else None

    def _add_code(self, path: str, code: Any, slot: Any) -> None:
        if issubclass(type(code), type):
            self._add_class(path, code)
        elif type(code) is types.FunctionType:
            self._add_function(path, code)

    def _add_object(self, path: str, value: Any, slot: Any) -> None:
        kind = type(value)
        if issubclass(kind, frozenset):
            self._add_entries(path, gc.get_referents(value)[:ENTRIES_MAX], slot)
        elif issubclass(kind, bytearray):
            self._add_container(path, value, slot)
        elif rng.is_generator(value):
            if not issubclass(kind, random.SystemRandom):
                self.nodes[path] = nodes.RandomState(value)
        elif kind is types.CellType:
            self._add_cell(path, value)
        elif kind.__module__ not in ("typing", "numpy"):
            self._add_instance(path, value, self._ignored.get(path, ()))

    def _add_attributes(self, path: str, read: Any, tracks: Any, write: Any = None) -> Attributes:
        node = self.nodes[f"{path}."] = Attributes(read, tracks, write)
        values = [(key, each) for key, each in node.base.items() if type(each) not in PLAIN and each is not nodes.WIRING]
        self._waiting += [(f"{path}.{key}", each, (node, key)) for key, each in sorted(values, key=lambda item: str(item[0]))]
        wired = [(key, node.read()[key]) for key, each in node.base.items() if each is nodes.WIRING]
        self._waiting += [(f"{path}.{key}", each, None) for key, each in wired if not _holds_handles(each)]
        return node

    def _add_cell(self, path: str, cell: Any) -> None:
        node = self._add_attributes(path, lambda: dict(zip(["cell_contents"], gc.get_referents(cell))), lambda key: True, _setter(cell))
        if path.endswith("<__class__>"):  # each method that calls `super()` has this cell, which never changes
            node.watched = ()

    def _add_container(self, path: str, container: Any, slot: Any) -> None:
        kind = nodes.builtin_of(container)
        if kind.__len__(container) > ENTRIES_MAX:
            long = self.nodes[path] = nodes.LongContainer(container)
            entries = Entries(long.base[1::2] if issubclass(kind, dict) else long.base, EDITED_MAX - self._edited)
            self._edited += entries.count
            self.nodes.update({f"{path}[…]": entries} if entries.count else {})
        else:
            self._references += kind.__len__(container)
            node = self.nodes[path] = nodes.Container(container, is_quiet=self._references > REFERENCES_MAX)
            if kind is list and len(node.base) > nodes.SAMPLES and type(node.base[0]) in (dict, list, tuple):
                self._samples += (f"{path}[",)
            self._add_entries(path, node.base, (node, ""), issubclass(kind, dict))
        if is_scripts(type(container).__module__) and attributes_of(container) is not None:
            self._add_attributes(path, attributes_of(container), lambda key: True)

    def _add_array(self, path: str, array: Any, slot: Any) -> None:
        if not arrays.is_array(array):
            self._add_object(path, array, slot)
            return
        is_constant = not torch.is_tensor(array) and not array.flags.writeable
        if not is_constant and not (torch.is_tensor(array) and array.data_ptr() in self._held):
            size = arrays.bytes_in(array)
            is_copied = size <= min(COPIED_BYTES_MAX, ALL_COPIED_BYTES_MAX - self._copied)
            self._copied += size * is_copied
            is_quiet = self._arrays >= ARRAYS_MAX or path.startswith(self._samples)
            self._arrays += not is_quiet
            self.nodes[path] = arrays.Array(array, is_copied, self._sums(size), is_quiet)

    def _sums(self, size: int) -> bool:
        fits = self._summed + size <= SUMMED_BYTES_MAX
        self._summed += size * fits
        return fits

    def _add_class(self, path: str, kind: type) -> None:
        if is_scripts(kind.__module__) and not issubclass(kind, enum.Enum):
            members = gc.get_referents(vars(kind))[0]  # the dict behind the read-only view

            def tracks(key: str) -> bool:
                return not key.startswith(("__", "_abc_")) or type(members.get(key)) is types.FunctionType

            self._add_attributes(path, members, tracks, _setter(kind, type))
            self._waiting += [(f"<class {base.__qualname__}>", base, None) for base in kind.__mro__[1:] if is_scripts(base.__module__)]

    def _add_function(self, path: str, function: Any) -> None:
        if is_scripts(function.__globals__.get("__name__")):
            self._assigned |= assigned_names(function.__code__)
            self._add_attributes(path, vars(function), lambda key: True)
            parts = [*zip(function.__code__.co_freevars, function.__closure__ or ()), ("defaults", function.__defaults__)]
            self._waiting += [(f"{path}<{name}>", each, None) for name, each in (*parts, ("named defaults", function.__kwdefaults__))]
        elif type(vars(function).get("__wrapped__")) is types.FunctionType:
            self._waiting.append((f"{path}.__wrapped__", function.__wrapped__, None))

    def _add_instance(self, path: str, value: Any, ignored: Collection[str]) -> None:
        kind = type(value)
        if is_scripts(kind.__module__):
            self._waiting.append((f"<class {kind.__qualname__}>", kind, None))
        slots = {name: each for base in kind.__mro__ if "__slots__" in vars(base) for name, each in vars(base).items() if _is_slot(each)}
        if slots:
            self._add_attributes(f"{path}<slots>", functools.partial(_read_slots, value, slots), lambda key: True, _setter(value))
        values = attributes_of(value)
        if values is None:
            return
        foreign = framework_attributes(kind)
        untracked = {*ignored, *foreign, *(OF_SAMPLERS if issubclass(kind, Sampler) else ())}
        if id(value) in self._optimizers:
            untracked |= {*OF_OPTIMIZERS, *self._lent, *(key for key in values if key.endswith("_hooks"))}
        if issubclass(kind, torch.nn.Module):
            untracked |= OF_LAYERS - (set() if id(value) in self._layers else {"training", "_modules", "_parameters", "_buffers"})
            self._add_layer(path, value, values)
        node = self._add_attributes(path, values, lambda key: key not in untracked)
        node.assigned, node.ignored, node.fixed = self._assigned, untracked, OF_LAYERS if id(value) in self._layers else ()
        given = [key for key in sorted(foreign & values.keys()) if key not in ignored and _is_given(values[key])]
        self._waiting += [(f"{path}.{key}", values[key], None) for key in given]

    def _add_layer(self, path: str, layer: Any, values: dict[str, Any]) -> None:
        for name in ("_forward_hooks", "_forward_pre_hooks"):
            self.nodes[f"{path}.{name}"] = nodes.Structure(values.get(name, {}), lambda hook: not is_wiring(hook))
        if id(layer) not in self._layers:
            return
        self.nodes[f"{path}._modules"] = nodes.Structure(values["_modules"], lambda child: child is not None and not is_norm(child))
        buffers = values["_buffers"]
        for name, buffer in () if is_norm(layer) else buffers.items():  # running statistics are recorded together
            if buffer is None or arrays.is_array(buffer):
                is_summed = buffer is not None and self._sums(arrays.bytes_in(buffer))
                self.nodes[f"{path}.{name}"] = arrays.Buffer(buffers, name, is_summed, name not in values["_non_persistent_buffers_set"])
        parts = {**values["_parameters"], **values["_modules"]}
        self._waiting += [(f"{path}.{name}", each, None) for name, each in parts.items()]


def _is_given(value: Any) -> bool:
    """Whether an attribute of a framework's object holds an object that the script has passed, such as a collator."""
    kind = type(value)
    is_code = any("__call__" in vars(each) for each in kind.__mro__)
    return not is_wiring(value) and (is_code or issubclass(kind, Dataset) or is_scripts(kind.__module__))


def is_copyable_iterator(iterator: Any) -> bool:
    """Whether the iterator is made of Python's own iterators only, which can be copied together with their position."""
    kind = type(iterator)
    inner = [each for each in gc.get_referents(iterator) if is_iterator(type(each))]
    is_pickled = kind.__module__ in ("builtins", "itertools") and "__reduce__" in vars(kind)
    return (is_pickled or kind in iterator_copies.KINDS) and all(map(is_copyable_iterator, inner))


def _holds_handles(wiring: Any) -> bool:
    return owner_of(type(wiring)) is Owner.PROCESS or issubclass(type(wiring), CONTAINERS)


def _is_slot(member: Any) -> bool:
    return type(member) is types.MemberDescriptorType


def _read_slots(value: Any, slots: dict[str, Any]) -> dict[str, Any]:
    found = {}
    for name, member in slots.items():
        try:
            found[name] = member.__get__(value)
        except AttributeError:
            continue
    return found


def _setter(owner: Any, base: Any = object) -> Any:
    return lambda key, value: base.__delattr__(owner, key) if value is Gone else base.__setattr__(owner, key, value)
