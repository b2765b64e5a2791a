"""Notices where a script's prelude reads its rank or the world size. What a framework reads for itself is left to its adapter."""

from __future__ import annotations

import dis
import functools
import inspect
import os
import sys
from collections.abc import Callable, Collection, Mapping
from types import FrameType, ModuleType
from typing import Any

import torch
import torch.distributed as dist

from .._before_script.muster_hooks import when_imported
from .._objects.ownership import is_library
from .._patching import ABSENT, Patches
from .read_sites import tie_at
from .record import Tie


def _ties(rank: str = "", main: str = "", size: str = "") -> dict[str, Tie]:
    return {name: tie for tie, names in ((Tie.RANK, rank), (Tie.MAIN, main), (Tie.SIZE, size)) for name in names.split()}


VARIABLES = _ties(rank="RANK LOCAL_RANK GROUP_RANK ROLE_RANK", size="WORLD_SIZE LOCAL_WORLD_SIZE GROUP_WORLD_SIZE ROLE_WORLD_SIZE")
FUNCTIONS = _ties(rank="get_rank get_node_local_rank", size="get_world_size")

ACCELERATE = _ties(
    rank="process_index local_process_index is_last_process split_between_processes on_process on_local_process on_last_process device",
    main="is_main_process is_local_main_process on_main_process on_local_main_process",
    size="num_processes",
)
LIGHTNING = _ties(rank="global_rank local_rank node_rank", main="is_global_zero", size="world_size")
TRAINING_ARGUMENTS = _ties(rank="process_index local_process_index local_rank device", main="should_log should_save", size="world_size")

# By module and class.
ATTRIBUTES = {
    "accelerate.state": {"PartialState": ACCELERATE, "AcceleratorState": ACCELERATE},
    "accelerate.accelerator": {"Accelerator": {**ACCELERATE, "init_trackers": Tie.MAIN}},
    "transformers.training_args": {"TrainingArguments": TRAINING_ARGUMENTS},
    "transformers.trainer": {"Trainer": _ties(main="is_world_process_zero is_local_process_zero")},
    **{f"{name}.trainer.trainer": {"Trainer": LIGHTNING} for name in ("lightning.pytorch", "pytorch_lightning")},
    **{f"{name}.fabric": {"Fabric": {**LIGHTNING, "device": Tie.RANK}} for name in ("lightning.fabric", "lightning_fabric")},
}

# Any other library counts as part of the script.
FRAMEWORKS = {
    *("muster", "torch", "torchdata", "torchmetrics", "datasets", "huggingface_hub", "transformers", "accelerate", "trl", "peft"),
    *("lightning", "pytorch_lightning", "lightning_fabric", "lightning_utilities", "fsspec"),
}

# These modules read on behalf of their caller.
GO_BETWEENS = ("os", "collections.abc", "_collections_abc", "torch.utils.data.distributed", "torchdata.stateful_dataloader.sampler")
WHOLE_ENVIRONMENT = ("__iter__", "copy", "__contains__")  # their functions that copy the environment, or test for a name
OWN = ("muster._patching", __name__)


class RankReads:
    """Watches from its construction until `patches` are undone.

    adapted: the packages that have an adapter, and the packages of the adapters; the collection may grow
    """

    def __init__(self, patches: Patches, adapted: Collection[str]) -> None:
        self._ties: dict[Tie, str] = {}
        self._patches = patches
        self._adapted = adapted
        self._seen: set[tuple[Any, ...]] = set()
        patches.wrap(type(os.environ), "__getitem__", self._variable)
        for name, tie in FUNCTIONS.items():
            patches.wrap(dist, name, functools.partial(self._function, name, tie))
        for module in ATTRIBUTES:
            when_imported(module, self._watch)

    def watch(self, owner: type, attributes: Mapping[str, Tie]) -> None:
        """Reading one of these attributes from an instance makes its tie."""
        for name, tie in attributes.items() if self._patches.active else ():
            self._patches.set(owner, name, _Watched(owner, name, functools.partial(self._attribute, name, tie)))

    def has(self, tie: Tie) -> bool:
        """Whether a read has made this tie so far."""
        return tie in self._ties

    def ties(self) -> dict[Tie, str]:
        """Returns each tie with the first read that has made it."""
        for module in list(sys.modules.values()):
            path = getattr(module, "__dict__", {}).get("__file__")
            if isinstance(path, str) and not is_library(path):
                for name in filter(functools.partial(_runs_on_rank_zero, module), list(vars(module))):
                    self._ties.setdefault(Tie.MAIN, f"{name} in {os.path.basename(path)} runs only on rank 0")
        return self._ties

    def _variable(self, plain: Callable[..., Any], environment: Any, name: Any) -> Any:
        value = plain(environment, name)
        if name in VARIABLES:
            self._note(name, VARIABLES[name])
        return value

    def _function(self, name: str, tie: Tie, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._note(f"{name}()", tie)
        return plain(*arguments, **named)

    def _watch(self, module: ModuleType) -> None:
        for name, attributes in ATTRIBUTES[module.__name__].items():
            if hasattr(module, name):
                self.watch(getattr(module, name), attributes)

    def _attribute(self, name: str, tie: Tie, value: Any) -> None:
        if self._patches.active and not (isinstance(value, torch.device) and value.type == "cpu"):
            self._note(name, tie)

    def _note(self, what: str, tie: Tie) -> None:
        frame: FrameType | None = sys._getframe(1)
        is_direct = True
        while frame and frame.f_globals.get("__name__") in OWN + GO_BETWEENS:
            if frame.f_code.co_name in WHOLE_ENVIRONMENT:
                return
            is_direct = is_direct and frame.f_globals["__name__"] in OWN
            frame = frame.f_back
        if frame is None or not self._is_script(frame) or (is_direct and what in VARIABLES and not _subscripts(frame)):
            return
        callers = tuple((each.f_code, each.f_lasti) for each in (frame, frame.f_back, frame.f_back and frame.f_back.f_back) if each)
        if (what, callers) in self._seen:
            return
        self._seen.add((what, callers))
        made = tie_at(frame, tie)
        if made:
            self._ties.setdefault(made, f"line {frame.f_lineno} of {os.path.basename(frame.f_code.co_filename)} depends on {what}")

    def _is_script(self, frame: FrameType) -> bool:
        package, path = str(frame.f_globals.get("__name__")).partition(".")[0], frame.f_code.co_filename
        is_python = is_library(path) and "-packages/" not in path
        return not (is_python or package in FRAMEWORKS or package in self._adapted)


def _subscripts(frame: FrameType) -> bool:
    """Whether the frame evaluates `os.environ[name]`, rather than `dict(os.environ)` or the like."""
    names = (dis.opname[code] for code in reversed(frame.f_code.co_code[: frame.f_lasti + 1 : 2]))
    return next(name for name in names if name != "CACHE") in ("BINARY_SUBSCR", "BINARY_OP")


def _runs_on_rank_zero(module: ModuleType, name: str) -> bool:
    """Lightning's `rank_zero_only` reads an attribute of a function, which cannot be watched."""
    value = vars(module)[name]
    return inspect.isfunction(value) and value.__module__ == module.__name__ and value.__code__.co_filename.endswith("/rank_zero.py")


class _Watched:
    """Replaces a class's property, method or instance attribute, and reports each value that is read."""

    def __init__(self, owner: type, name: str, report: Callable[[Any], None]) -> None:
        self._plain = inspect.getattr_static(owner, name, ABSENT)
        self._name = name
        self._report = report

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        if instance is not None and self._name in vars(instance) and not isinstance(self._plain, property):
            value = vars(instance)[self._name]
        elif self._plain is ABSENT:
            raise AttributeError(self._name)
        else:
            value = self._plain.__get__(instance, owner) if hasattr(self._plain, "__get__") else self._plain
        if instance is not None:
            self._report(value)
        return value

    def __set__(self, instance: Any, value: Any) -> None:
        if isinstance(self._plain, property):
            self._plain.__set__(instance, value)
        else:
            vars(instance)[self._name] = value

    def __delete__(self, instance: Any) -> None:
        if vars(instance).pop(self._name, ABSENT) is ABSENT:
            raise AttributeError(self._name)
