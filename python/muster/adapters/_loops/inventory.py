"""The objects that a training loop can reach when it is entered, each under a key that is the same in every process."""

from __future__ import annotations

import collections
import gc
import re
import sys
import types
from collections.abc import Iterator
from enum import Enum
from pathlib import PurePath
from typing import Any

import torch
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import Dataset, Sampler

from ..._state import rng
from ..._state.perrank import _is_metric
from ..._tensors.memory import size_of
from ..._walk.nodes import attributes_of
from ..._walk.ownership import assigned_names, declared_stateless, is_scripts
from . import passes
from .repeating import Repeater

SCALARS = (type(None), bool, int, float, complex, str, bytes)
CONTAINERS = (list, dict, set, collections.deque)
CODE = (type, types.FunctionType, types.BuiltinFunctionType, types.ModuleType)
OBJECTS_MAX = 20_000
SMALL_BYTES = 64 << 10  # larger tensors are taken to be data until they are written

# Objects of these modules configure, and rarely change.
SETTINGS = ("functools.", "omegaconf.", "transformers.configuration", "transformers.data.")
# Those of these write or transform. Training does not depend on what they remember.
STATELESS = (
    *("logging.", "_io.", "io.", "contextlib.", "re.", "loguru.", "rich.", "tqdm."),
    *("wandb.", "mlflow.", "huggingface_hub.", "tensorboardX.", "datasets.", "tokenizers.", "tiktoken.", "evaluate.module."),
    *("transformers.tokenization", "transformers.processing", "transformers.image_processing"),
    *("transformers.feature_extraction", "transformers.generation."),
    *("torch.utils.tensorboard.", "torch.amp.autocast_mode.", "torch.profiler.", "torch.distributed.device_mesh."),
    *("accelerate.tracking.", "accelerate.state.", "lightning.fabric.loggers.", "lightning_fabric.loggers."),
)


class UnkeepableError(Exception):
    """The loop has state that a recovery would not restore."""


class Inventory:
    """
    objects: all that a record refers to by key instead of copying it
    containers: the lists, dicts and sets among them, and the attributes of ordinary objects; they are restored in place
    fields: single attributes of objects that are otherwise not copied
    stateful: what `run.restore` takes, by name
    versions: of the large tensors
    walked: by path, those whose changes are left to the walk: functions, settings, datasets and large tensors
    """

    def __init__(self, attributes: tuple[str, ...]) -> None:
        self.objects: dict[str, Any] = {}
        self.keys: dict[int, str] = {}
        self.containers: dict[str, Any] = {}
        self.fields: dict[str, tuple[Any, str]] = {}
        self.stateful: dict[str, Any] = {}
        self.versions: dict[int, int] = {}
        self.walked: dict[str, Any] = {}
        self.sources: dict[int, passes.Source] = {}
        self.layers: list[torch.nn.Module] = []
        self.parameters: list[torch.Tensor] = []
        self.optimizers: list[torch.optim.Optimizer] = []
        self._attributes = attributes
        self._paths: set[str] = set()

    def note(self, key: str, value: Any) -> None:
        self.keys[id(value)], self.objects[key] = key, value

    def keep(self, key: str, owner: Any, *names: str) -> None:
        self.fields.update({f"{key}.{name}": (owner, name) for name in names if name in vars(owner)})

    def records(self, value: Any) -> bool:
        """Whether a record or `run.restore` has the state of this object, although a loader leads to it too."""
        return id(attributes_of(value)) in self.keys or any(value is each for each in self.stateful.values())

    def note_groups(self) -> None:
        """An optimizer makes new parameter groups when it loads a state."""
        for number, optimizer in enumerate(self.optimizers):
            for index, each in enumerate([optimizer.param_groups, *optimizer.param_groups]):
                key = f"param_groups {number} {index}"
                self.keys.pop(id(self.objects.get(key)), None)
                self.note(key, each)

    def add(self, path: str, value: Any) -> None:
        if isinstance(value, (*SCALARS, Enum, PurePath)) or id(value) in self.keys:
            return
        if len(self.objects) > OBJECTS_MAX:
            raise UnkeepableError(f"`{path}` is one of too many objects to copy in each step")
        path = "loader" if passes.is_loader(value) else path  # which variable leads to it may depend on the script's own resume
        while path in self._paths:
            path += "'"
        self._paths.add(path)
        key = f"{path}:{type(value).__name__}"
        if isinstance(value, CODE) or any(value is each for each in declared_stateless):
            self.note(key, value)
            self.walked[path] = value
        elif isinstance(value, types.MethodType):
            self.add(f"{path}.__self__", value.__self__)
        elif not self._add_known(path, key, value):
            self._add_ordinary(path, key, value)

    def _add_known(self, path: str, key: str, value: Any) -> bool:
        modules = [f"{kind.__module__}." for kind in type(value).__mro__]
        has_state = hasattr(type(value), "load_state_dict") and hasattr(type(value), "state_dict")
        if "accelerate.local_sgd." in modules:
            raise UnkeepableError("with LocalSGD each rank has parameters of its own")
        if isinstance(value, torch.nn.Module) and not _is_metric(value):
            self._add_module(path, value)
        elif isinstance(value, torch.optim.Optimizer):
            self._add_optimizer(path, value)
        elif passes.is_loader(value):
            self.sources[id(value)] = source = passes.Source(value)
            self.keep(path, source, "passes")
            self._add_data(path, value)
        elif isinstance(value, (Dataset, Sampler)):
            self._add_data(path, value)
        elif rng.is_generator(value) or (has_state and not _holds_model(value)):
            self.register(path, value)
            self.keep(path, value, *_counters_of(value))
        elif any(each.startswith(SETTINGS) for each in modules):
            self.walked[path] = value
        elif any(each.startswith(STATELESS) for each in modules):
            if "tqdm.std." in modules:
                self.keep(path, value, "n")
                self.add(f"{path}.iterable", value.iterable if passes.is_loader(value.iterable) else None)
            if "evaluate.module." in modules:
                self.keep(path, value, "writer")  # None between evaluations; it discards the batches of an interrupted one
                self.add(f"{path}.evaluation_modules", vars(value).get("evaluation_modules"))
        elif isinstance(value, torch.Tensor):
            if size_of(value) > SMALL_BYTES:
                self.versions[id(value)], self.walked[path] = value._version, value
        elif not is_array(value):
            return False
        self.note(key, value)
        return True

    def _add_ordinary(self, path: str, key: str, value: Any) -> None:
        """What is left out here is pickled, if it can be."""
        is_instance = isinstance(value, types.SimpleNamespace) or all(_is_python(kind) for kind in type(value).__mro__)
        if isinstance(value, CONTAINERS):
            self.note(key, value)
            self.containers[key] = value
        elif is_instance and hasattr(value, "__dict__") and not isinstance(value, (passes.Pass, passes.BarPass, Repeater)):
            self.note(key, value)
            self.add(f"{path}.", vars(value))
        if isinstance(value, dict):
            for name, each in list(value.items()):
                self.add(f"{path}{name}" if path.endswith(".") else f"{path}[{name!r}]", each)
        elif isinstance(value, (list, tuple, collections.deque)):
            for index, each in enumerate(value):
                self.add(f"{path}[{index}]", each)
        elif isinstance(value, passes.Pass):
            self.add(f"{path}.loader", value.loader)
        elif isinstance(value, Repeater):
            self.add(path, (value.function, *value.arguments.values(), *value.loaders()))
        elif (
            isinstance(value, Iterator)
            and type(value).__module__ in ("builtins", "itertools")
            and not isinstance(value, types.GeneratorType)
        ):
            self.add(path, tuple(gc.get_referents(value)))

    def register(self, path: str, value: Any) -> None:
        if all(value is not each for each in self.stateful.values()):
            name = re.sub(r"\W+", "_", path).strip("_")
            self.stateful[f"{name}_{len(self.stateful)}" if name in self.stateful else name] = value

    def _add_module(self, path: str, module: torch.nn.Module) -> None:
        inner = _unwrapped(module)
        if id(inner) not in self.keys and inner.state_dict():
            self.register(path, inner)
        for name, layer in module.named_modules():
            if id(layer) not in self.keys:
                self.note(f"{path}/{name}", layer)
                self.layers.append(layer)
                if _is_metric(layer):
                    self.register(f"{path}/{name}", layer)
                self.keep(f"{path}/{name}", layer, *(each for each in self._attributes if isinstance(vars(layer).get(each), SCALARS)))
        for name, parameter in module.named_parameters():
            if id(parameter) not in self.keys:
                self.note(f"{path}/{name}", parameter)
                self.parameters.append(parameter)

    def _add_optimizer(self, path: str, optimizer: torch.optim.Optimizer) -> None:
        inner = optimizer
        while type(inner).__module__.startswith(("accelerate.", "lightning")):
            inner = inner.optimizer  # type: ignore[attr-defined]
        if all(inner is not each for each in self.optimizers):
            self.note(f"{path}/", inner)
            self.optimizers.append(inner)
            self.register(path, inner)
            self.note_groups()

    def _add_data(self, path: str, part: Any) -> None:
        """Loaders, samplers and datasets count epochs, often in a part of the loop that a recovery jumps over."""
        attributes = getattr(part, "__dict__", {})
        counters = ("iteration", "_num_iter_calls", "epoch", "initial_seed", *self._attributes)
        self.fields.update({f"{path}.{name}": (part, name) for name in counters if isinstance(attributes.get(name, ()), SCALARS)})
        if "dl_state_dict" in attributes:
            self.keep(path, part, "dl_state_dict")  # which a repeated `save_state` writes
        if "_epoch" in attributes and hasattr(part, "set_epoch") and hasattr(part, "epoch"):
            self.fields[f"{path}.epoch"] = _EpochOf(part), "epoch"
        if isinstance(part, Dataset):
            self.walked[path] = part
        if "collate_fn" in attributes:
            self.walked[f"{path}.collate_fn"] = attributes["collate_fn"]
        for name, inner in parts_of(part):
            self._add_data(f"{path}.{name}", inner)


def parts_of(loader: Any) -> list[tuple[str, Any]]:
    """The loaders, samplers and datasets that one of these is directly made of."""
    attributes = getattr(loader, "__dict__", {})
    wrapped = [name for name in ("base_dataloader", "_dataloader") if name in attributes]
    return [(name, attributes[name]) for name in wrapped or ("batch_sampler", "sampler", "dataset") if attributes.get(name) is not None]


def is_array(value: Any) -> bool:
    numpy = sys.modules.get("numpy")
    return numpy is not None and isinstance(value, numpy.ndarray)


class _EpochOf:
    """A streamed dataset of Hugging Face keeps its epoch in memory that it shares with the loader's workers."""

    def __init__(self, dataset: Any) -> None:
        self._dataset = dataset

    @property
    def epoch(self) -> int:
        return int(self._dataset.epoch)

    @epoch.setter
    def epoch(self, epoch: int) -> None:
        self._dataset.set_epoch(epoch)


def _unwrapped(module: Any) -> Any:
    while True:
        names = ["module"] if isinstance(module, DistributedDataParallel) else ["_original_module", "_orig_mod"]
        inner = [child for name, child in module.named_children() if name in names]
        if not inner:
            return module
        module = inner[0]


def _counters_of(value: Any) -> list[str]:
    """The numbers that the methods of a script's class change, and that its `state_dict` may leave out."""
    members = [item for kind in type(value).__mro__ if is_scripts(kind.__module__) for item in vars(kind).items()]
    methods = [each for name, each in members if type(each) is types.FunctionType and name not in ("__init__", "load_state_dict")]
    assigned = set().union(*(assigned_names(each.__code__) for each in methods))
    return [name for name, each in (attributes_of(value) or {}).items() if name in assigned and type(each) in (bool, int, float)]


def _holds_model(value: Any) -> bool:
    """A script's own trainer has more state than its `state_dict`, so it is taken apart like any other object."""
    held = getattr(value, "__dict__", {}).values()
    return any(isinstance(each, torch.nn.Module) for each in held) and any(isinstance(each, torch.optim.Optimizer) for each in held)


def _is_python(kind: type) -> bool:
    """Whether instances of the class keep all that it adds in their `__dict__`."""
    return kind is object or (
        "__module__" in vars(kind)
        and not vars(kind).get("__slots__")
        and not isinstance(vars(kind).get("__new__"), types.BuiltinFunctionType)
    )
