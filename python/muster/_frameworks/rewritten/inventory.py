"""What the walk of a training loop's variables has to know about models, optimizers, loaders and libraries."""

from __future__ import annotations

import re
import types
from typing import Any

import torch
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import Dataset, Sampler

from ..._objects.nodes import attributes_of
from ..._objects.ownership import SETTINGS, STATELESS, assigned_names, comes_from, is_scripts
from ..._objects.whole import SCALARS, UnkeepableError, Whole
from ..._state import rng
from ..._state.perrank import _is_metric
from . import passes
from .repeating import Repeater


class Inventory(Whole):
    """The objects of a loop when it is entered. Settings and datasets are `left` too.

    attributes: the names that the script assigns
    stateful: what `run.restore` takes, by name
    """

    def __init__(self, attributes: tuple[str, ...]) -> None:
        super().__init__()
        self.stateful: dict[str, Any] = {}
        self.sources: dict[int, passes.Source] = {}
        self.layers: list[torch.nn.Module] = []
        self.parameters: list[torch.Tensor] = []
        self.optimizers: list[torch.optim.Optimizer] = []
        self._attributes = attributes

    def records(self, value: Any) -> bool:
        """Whether a record or `run.restore` has the state of this object, although a loader leads to it too."""
        return id(attributes_of(value)) in self.paths or any(value is each for each in self.stateful.values())

    def note_groups(self) -> None:
        """An optimizer makes new parameter groups when it loads a state."""
        for number, optimizer in enumerate(self.optimizers):
            for index, each in enumerate([optimizer.param_groups, *optimizer.param_groups]):
                key = f"param_groups {number} {index}"
                self.paths.pop(id(self.objects.get(key)), None)
                self.note(key, each)

    def _renamed(self, path: str, value: Any) -> str:
        """Which variable leads to a loader may depend on the script's own resume."""
        return "loader" if passes.is_loader(value) else path

    def _takes(self, path: str, value: Any) -> bool:
        if isinstance(value, passes.Pass):
            self._add_part(f"{path}.loader", value.loader)
        elif isinstance(value, Repeater):
            self._add_part(path, (value.function, *value.arguments.values(), *value.loaders()))
        elif not isinstance(value, passes.BarPass):
            return self._add_known(path, value)
        return True

    def _add_known(self, path: str, value: Any) -> bool:
        kind = type(value)
        has_state = hasattr(kind, "load_state_dict") and hasattr(kind, "state_dict")
        if comes_from(kind, "accelerate.local_sgd."):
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
        elif comes_from(kind, SETTINGS):
            self.left[path] = value
        elif comes_from(kind, STATELESS):
            if comes_from(kind, "tqdm.std."):
                self.keep(path, value, "n")
                self._add_part(f"{path}.iterable", value.iterable if passes.is_loader(value.iterable) else None)
            if comes_from(kind, "evaluate.module."):
                self.keep(path, value, "writer")  # None between evaluations; it discards the batches of an interrupted one
                self._add_part(f"{path}.evaluation_modules", vars(value).get("evaluation_modules"))
        else:
            return False
        self._note_typed(path, value)
        return True

    def register(self, path: str, value: Any) -> None:
        if all(value is not each for each in self.stateful.values()):
            name = re.sub(r"\W+", "_", path).strip("_")
            self.stateful[f"{name}_{len(self.stateful)}" if name in self.stateful else name] = value

    def _add_module(self, path: str, module: torch.nn.Module) -> None:
        inner = _unwrapped(module)
        if id(inner) not in self.paths and inner.state_dict():
            self.register(path, inner)
        for name, layer in module.named_modules():
            if id(layer) not in self.paths:
                self.note(f"{path}/{name}", layer)
                self.layers.append(layer)
                if _is_metric(layer):
                    self.register(f"{path}/{name}", layer)
                self.keep(f"{path}/{name}", layer, *(each for each in self._attributes if isinstance(vars(layer).get(each), SCALARS)))
        for name, parameter in module.named_parameters():
            if id(parameter) not in self.paths:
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
            self.left[path] = part
        if "collate_fn" in attributes:
            self.left[f"{path}.collate_fn"] = attributes["collate_fn"]
        for name, inner in parts_of(part):
            self._add_data(f"{path}.{name}", inner)


def parts_of(loader: Any) -> list[tuple[str, Any]]:
    """The loaders, samplers and datasets that a loader, a sampler or a dataset is directly made of."""
    attributes = getattr(loader, "__dict__", {})
    wrapped = [name for name in ("base_dataloader", "_dataloader") if name in attributes]
    return [(name, attributes[name]) for name in wrapped or ("batch_sampler", "sampler", "dataset") if attributes.get(name) is not None]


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
