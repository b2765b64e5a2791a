"""Decides whether an object belongs to the script, a framework or the process. Only the object's class and code count."""

from __future__ import annotations

import collections
import dis
import enum
import functools
import numbers
import os
import pathlib
import sys
import types
from collections.abc import Callable
from typing import Any, TypeVar, cast

import torch
from torch.utils.data import DataLoader, IterableDataset

T = TypeVar("T")

PLAIN = frozenset((type(None), bool, int, float, complex, str, bytes))
IMMUTABLE = (*PLAIN, numbers.Number, range, enum.Enum, pathlib.PurePath, torch.dtype, torch.device, torch.Size)
CONTAINERS = (collections.OrderedDict, dict, list, set, collections.deque, bytearray)

# The following tuples name the objects of libraries by prefixes of their modules' names.
# Objects that only report on the training.
REPORTING = (
    *("logging.", "_io.", "io.", "tqdm.", "rich.", "loguru.", "wandb.", "mlflow.", "tensorboardX.", "huggingface_hub."),
    *("torch.utils.tensorboard.", "torch.profiler."),
)
# Files, locks, loggers, progress bars and groups.
HANDLES = (
    *REPORTING,
    *("threading.", "_thread.", "socket.", "subprocess.", "multiprocessing.", "queue.", "tempfile."),
    *("weakref.", "concurrent.", "asyncio.", "csv.", "_csv.", "_abc.", "os.", "sqlite3.", "muster."),
    *("comet_ml.", "neptune.", "clearml.", "fsspec.", "h5py."),
    *("torch.distributed.", "torch._C._distributed_c10d.", "torch.utils.hooks."),
    *("torch.cuda.streams.", "torch._dynamo.", "torch.amp.autocast_mode.", "vllm.", "trl.generation."),
)
# Objects that write or transform. Training does not depend on their state, as it may on a queue's.
STATELESS = (
    *REPORTING,
    *("contextlib.", "re.", "datasets.", "tokenizers.", "tiktoken.", "evaluate.module."),
    *("transformers.tokenization", "transformers.processing", "transformers.image_processing"),
    *("transformers.feature_extraction", "transformers.generation."),
    *("torch.amp.autocast_mode.", "torch.distributed.device_mesh."),
    *("accelerate.tracking.", "accelerate.state.", "lightning.fabric.loggers.", "lightning_fabric.loggers."),
)
# Configuration objects, which rarely change.
SETTINGS = ("functools.", "omegaconf.", "transformers.configuration", "transformers.data.")
FRAMEWORKS: tuple[str, ...] = (
    *("transformers.trainer", "transformers.training_args", "transformers.integrations.", "transformers.tokenization"),
    *("accelerate.", "lightning.", "pytorch_lightning.", "lightning_fabric.", "datasets.", "tokenizers."),
    *("torch.nn.parallel.", "torch.utils.data.dataloader.", "torch.distributed.fsdp.fully_sharded_data_parallel.", "deepspeed.runtime."),
    *(f"colossalai.{each}." for each in ("booster", "zero", "interface", "cluster", "pipeline", "accelerator", "checkpoint_io", "logging")),
)
REWIRING = ("transformers.modeling_utils.",)  # adds a hook each time that gradient checkpointing is turned on, as TRL does in each step
HANDLES_MAX = 8  # in a container that counts as a handle itself

PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + os.sep
STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep

declared_stateless: list[Any] = []  # by `muster.stateless`
_script_packages: set[str] = set()  # installed packages that have the training loop


class Owner(enum.Enum):
    """The owner of the objects of a class."""

    NONE = enum.auto()  # immutable objects
    PROCESS = enum.auto()  # objects that are never entered, copied or replaced
    FRAMEWORK = enum.auto()  # objects that an adapter restores
    SCRIPT = enum.auto()  # the script's objects, and those of a library that is not listed


class Copied:
    """The base class of Muster's objects that replace objects of the script, and are copied like the script's."""


def _by_class(function: Callable[[type], T]) -> Callable[[type], T]:
    return cast("Callable[[type], T]", functools.lru_cache(maxsize=None)(function))


def comes_from(kind: type, modules: str | tuple[str, ...]) -> bool:
    """Whether the class or one of its bases is defined in one of these modules."""
    return any(f"{each.__module__}.".startswith(modules) for each in kind.__mro__)


@_by_class
def owner_of(kind: type) -> Owner:
    if issubclass(kind, IMMUTABLE) or any(each.__module__ == "numpy" and each.__name__ in ("generic", "dtype") for each in kind.__mro__):
        return Owner.NONE
    is_positioned = issubclass(kind, (DataLoader, IterableDataset))
    if is_positioned or (f"{kind.__module__}.".startswith(FRAMEWORKS) and not issubclass(kind, (*CONTAINERS, tuple))):
        return Owner.FRAMEWORK
    is_handle = comes_from(kind, HANDLES) and not issubclass(kind, (torch.nn.Module, torch.Tensor, Copied))
    return Owner.PROCESS if is_handle else Owner.SCRIPT


def can_change(value: Any) -> bool:
    return owner_of(type(value)) is not Owner.NONE


def is_library(path: str) -> bool:
    """Whether the file belongs to Python or to an installed library."""
    return path.startswith((STANDARD_LIBRARY, "<")) or "/site-packages/" in path or "/dist-packages/" in path


def is_installed(path: str) -> bool:
    """Whether the file belongs to Python, to an installed library or to Muster."""
    return is_library(path) or path.startswith(PACKAGE)


@functools.lru_cache(maxsize=None)
def _is_users(path: str) -> bool:
    return path.endswith(".py") and os.path.isabs(path) and not is_installed(path)


def is_scripts(module: Any) -> bool:
    """Whether the module of this name is the script, or one of the user's modules."""
    loaded = sys.modules.get(module)
    path = object.__getattribute__(loaded, "__dict__").get("__file__") if issubclass(type(loaded), types.ModuleType) else None
    is_own = type(path) is str and (_is_users(path) or module.partition(".")[0] in _script_packages)
    return module == "__main__" or (is_own and not f"{module}.".startswith((*FRAMEWORKS, *HANDLES, "torch.", "transformers.")))


def declare_scripts(module: str) -> None:
    """The package of this module is the user's, although it may be installed."""
    _script_packages.add(module.partition(".")[0])


def declare_framework(package: str) -> None:
    """An adapter restores the objects of this package, although the package may run from a checkout like the user's own."""
    global FRAMEWORKS
    FRAMEWORKS = (*FRAMEWORKS, f"{package}.")
    for cached in (owner_of, framework_attributes):
        cast(Any, cached).cache_clear()


def is_fetched_from(loader: Any) -> bool:
    """Whether the loader is of the script's own subclass of `DataLoader`, which may keep a pass over itself between the steps."""
    kind = type(loader)
    return issubclass(kind, DataLoader) and is_scripts(kind.__module__) and (is_iterator(kind) or kind.__iter__ is DataLoader.__iter__)


def own_attributes(loader: Any) -> Callable[[str], bool]:
    """Returns the test for the attributes that the script has added to a `DataLoader`. Only persistent workers use `_iterator`."""
    foreign = framework_attributes(type(loader)) - (set() if loader.persistent_workers else {"_iterator"})
    return lambda key: key not in foreign


def is_iterator(kind: type) -> bool:
    return any("__next__" in vars(each) for each in kind.__mro__)


def is_wiring(value: Any) -> bool:
    """Whether a state slot with this value is left to its process: a handle, a framework's object, or a library's wrapper or hook."""
    kind = type(value)
    owner = owner_of(kind)
    if owner is not Owner.SCRIPT:
        return owner is Owner.PROCESS or (owner is Owner.FRAMEWORK and not is_iterator(kind))
    if kind in (dict, collections.OrderedDict, list):  # such as FSDP's notes on a layer
        entries = value if kind is list else value.values()
        return 0 < len(value) <= HANDLES_MAX and all(owner_of(type(each)) is Owner.PROCESS for each in entries)
    if kind is functools.partial or kind is types.MethodType:
        function = value.func if kind is functools.partial else value.__func__
        return type(function) is not types.FunctionType or not is_scripts(function.__globals__.get("__name__"))
    if kind is not types.FunctionType:
        return False
    module = value.__globals__.get("__name__")
    return not is_scripts(module) and (value.__closure__ is not None or f"{module}.".startswith((*FRAMEWORKS, *HANDLES, *REWIRING)))


def assigned_names(code: types.CodeType, on_variables: bool = False) -> set[str]:
    """The attributes that this code assigns.

    on_variables: only assignments of the form `variable.name = …`"""
    names, raw = set(), code.co_code
    operations, at = raw[::2], -1
    while (at := operations.find(dis.opmap["STORE_ATTR"], at + 1)) >= 0:
        is_wide = operations[at - 1] == dis.EXTENDED_ARG
        if not on_variables or any(word in dis.opname[operations[at - 1 - is_wide]] for word in ("LOAD_FAST", "LOAD_DEREF")):
            names.add(code.co_names[raw[2 * at + 1] + (raw[2 * at - 1] << 8 if is_wide else 0)])
    return names.union(*(assigned_names(each, on_variables) for each in code.co_consts if type(each) is types.CodeType))


@_by_class
def framework_attributes(kind: type) -> frozenset[str]:
    """The attributes that the frameworks among the bases of this class assign. All other attributes belong to the script."""
    members = [each for base in kind.__mro__ if f"{base.__module__}.".startswith(FRAMEWORKS) for each in vars(base).values()]
    members = [part for each in members for part in ((each.fget, each.fset) if type(each) is property else (each,))]
    functions = [each for each in members if type(each) is types.FunctionType]
    functions += [inner for inner in (vars(each).get("__wrapped__") for each in functions) if type(inner) is types.FunctionType]
    return frozenset().union(*(assigned_names(each.__code__, on_variables=True) for each in functions))
