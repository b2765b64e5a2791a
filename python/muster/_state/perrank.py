"""Which objects of `run.restore` are the same on all ranks, and which belong to each rank."""

from __future__ import annotations

import enum
import functools
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple

import torch
from torch.utils.data import DataLoader

from .._private_names import missing, torchmetrics
from .._tensors.layouts import is_dense
from .._tensors.memory import size_of
from .._tensors.parts import DTensor, Part, stored
from .._tensors.skeleton import leaves
from . import rng, validation, zero
from .collective_state_dict import Cached, collectives
from .plain import PlainCopy, PlainState

SMALL_BYTES_MAX = 1 << 20  # in the tensors of an object whose record costs a step little


class PerRank:
    """Mark an argument of `run.restore` as state that differs between ranks.

    Args:
        value: A random number generator, or anything with `state_dict`.
        resize: Maps all former ranks' states to this rank's when the world size changes. Without it, such a change stops
            the run.
        early: The state is final in the step's last backward pass, so a rank that fails during its update costs no rollback.

    Note:
        For example, `run.restore(model=model, buffer=muster.PerRank(replay_buffer))`.

        With `early`, on several hosts each rank sends its state to one rank of another host before each update. If both are
        lost, the rank's successor takes the result of `resize` on the other ranks' states.
    """

    def __init__(self, value: Any, resize: Callable[[list[Any]], Any] | None = None, early: bool = False) -> None:
        self.value = value
        self.resize = resize
        self.early = early


class Early(PerRank):
    """An object of a script whose steps commit right after the update. It is sorted as if it were passed by itself. If it belongs to
    each rank and has not been seen to change in an update, its record from before the update is final."""


class Kind(enum.Enum):
    """How the state of each rank is treated where it cannot be restored exactly."""

    DEFAULTS = enum.auto()  # the default generators: training continues without them
    GENERATOR = enum.auto()  # survives another world size; new ranks get a generator that is equal on all ranks
    LOOSE = enum.auto()  # metrics: survive another world size
    SOURCE = enum.auto()  # samplers and datasets: survive another world size only if all ranks agree
    BOUND = enum.auto()  # survives another world size only through `resize`
    LATER = enum.auto()  # registered after `run.restore`: a rank may have none
    GUESSED = enum.auto()  # of an unknown class: also part of the shared state


class Own(NamedTuple):
    """An object of which each rank has its own state."""

    value: Any
    kind: Kind
    resize: Callable[[list[Any]], Any] | None = None
    early: bool = False
    given: Any = None  # the script's object, for which `value` may stand in


class Sorted(NamedTuple):
    """The arguments of `run.restore`.

    trained: the models and optimizers as they were given
    cached: the objects whose `state_dict` runs a collective
    notes: lines for the user
    """

    shared: dict[str, Any]
    own: dict[str, Own]
    dropped: list[str]
    trained: list[Any]
    cached: list[Cached]
    notes: list[str]


def sort(objects: dict[str, Any], sharded: bool, follow: Callable[[Any], Any] = lambda _: None) -> Sorted:
    """Called by all ranks.

    follow: returns the object that keeps the position of a data loader, or None for any other object"""
    early = {name for name, value in objects.items() if isinstance(value, Early)}
    objects = {name: value.value if name in early else value for name, value in objects.items()}
    result = Sorted({}, {}, [name for name, value in objects.items() if value is None], [], [], [])
    models = [value for value in objects.values() if isinstance(value, torch.nn.Module) and not _is_metric(value)]
    for name, given in objects.items():
        if given is None:
            continue
        if isinstance(given, PlainState):
            result.shared[name] = PlainCopy(name, given)
            continue
        value = given.value if isinstance(given, PerRank) else given
        if isinstance(value, (torch.nn.Module, torch.optim.Optimizer)) and not _is_metric(value):
            result.trained.append(value)
        position = follow(given)
        adapted, state = (position, None) if position else _adapted(name, value, sharded, result)
        own = Own(adapted, Kind.BOUND, given.resize, given.early) if isinstance(given, PerRank) else _recognized(value, adapted, sharded)
        if own is None and _has_local_shards(value, state, models):
            own = Own(adapted, Kind.BOUND)
        if own is None:
            result.shared[name] = adapted
            if not (_is_shared(value, state, models) or _is_large_model(state, objects.values())):
                result.own[name] = Own(adapted, Kind.GUESSED, given=value)
        else:
            result.own[name] = own._replace(given=value)
    result.own.update({name: own._replace(early=True) for name, own in result.own.items() if name in early and own.kind is not Kind.BOUND})
    return result


def later(name: str, given: Any) -> Any:
    """The object with `state_dict` for an object that is registered after `run.restore`."""
    value = given.value if isinstance(given, PerRank) else given
    if _is_metric(value):
        return _Metric(value)
    if isinstance(value, (torch.nn.Module, torch.optim.Optimizer)):
        raise validation.StateError(f"`{name}` is registered after run.restore, which is too late for a model or an optimizer")
    return rng.Generator(value) if rng.is_generator(value) else value


def _adapted(name: str, value: Any, sharded: bool, result: Sorted) -> tuple[Any, Any]:
    """An object whose `state_dict` is local, and its state if the state was read."""
    if rng.is_generator(value):
        return rng.Generator(value), None
    if _is_metric(value):
        return _Metric(value), None
    if zero.is_zero(value):
        if not isinstance(getattr(value, "optim", None), torch.optim.Optimizer):  # ZeRO gets a functional optimizer after its first steps
            raise validation.StateError(f"`{name}` updates during backward, which cannot be undone: set overlap_with_ddp=False")
        if not sharded:
            result.notes.append(f"each rank copies its shard of `{name}` in every step; muster.elastic(sharded=True) avoids that")
        return zero.ZeroShard(value, sharded), None
    if isinstance(value, DataLoader) and hasattr(value, "state_dict"):
        return value, None  # state_dict() would start its workers
    before = collectives()
    try:
        state = value.state_dict()
    except Exception as error:
        raise validation.StateError(
            f"state_dict() of `{name}` raised {type(error).__name__}: {error}. Muster calls it in run.restore and between"
            " steps, so the run stops. Pass an object whose state_dict() works there"
        ) from error
    if collectives() == before:
        return value, state
    result.notes.append(f"state_dict() of `{name}` runs a collective, so all ranks call it and copy the result in every step")
    result.cached.append(Cached(name, value, state))
    return result.cached[-1], state


def _recognized(value: Any, adapted: Any, sharded: bool) -> Own | None:
    if isinstance(adapted, rng.Generator):
        return Own(adapted, Kind.GENERATOR)
    if isinstance(adapted, _Metric):
        return Own(adapted, Kind.LOOSE)
    if isinstance(adapted, zero.ZeroShard):
        return None if sharded else Own(adapted, Kind.BOUND, zero.merged)
    if isinstance(value, DataLoader):
        return Own(adapted, Kind.BOUND)  # counts its batches, which mean other records at another world size
    kind = type(value)  # the object's own `__getattr__` may raise anything
    iterable = hasattr(kind, "__iter__") or hasattr(kind, "__next__")
    if iterable and not isinstance(value, (torch.nn.Module, torch.optim.Optimizer)) and not hasattr(kind, "keys"):
        return Own(adapted, Kind.SOURCE)
    return None


def _is_shared(value: Any, state: Any, models: list[torch.nn.Module]) -> bool:
    """Models, optimizers, schedulers, scalers, and any object that holds a copy of a model's weights."""
    stock = ("torch.optim", "torch.amp.", "torch.cuda.amp.")
    if isinstance(value, torch.nn.Module) or any(each.__module__.startswith(stock) for each in type(value).__mro__):
        return True
    tensors = [tensor for _, tensor in leaves(state)]
    if any(isinstance(tensor, (Part, DTensor)) for tensor in tensors):
        return True
    shapes = {tensor.shape for tensor in tensors}
    weights = [{p.shape for p in model.parameters() if p.requires_grad} for model in models] if shapes else []
    return any(each and each <= shapes for each in weights)


def _has_local_shards(value: Any, state: Any, models: list[torch.nn.Module]) -> bool:
    """Whether the object holds a plain tensor for this rank's shard of each weight, as an average of `to_local()` does."""
    tensors = [] if isinstance(value, (torch.nn.Module, torch.optim.Optimizer)) else [tensor for _, tensor in leaves(state)]
    shapes = {tensor.shape for tensor in tensors if not isinstance(tensor, (Part, DTensor))}
    for model in models if shapes else ():
        weights = [each for each in model.parameters() if each.requires_grad]
        if any(stored(each).shape != each.shape for each in weights) and {stored(each).shape for each in weights} <= shapes:
            return True
    return False


def _is_large_model(state: Any, objects: Iterable[Any]) -> bool:
    """Whether the state has many of the parameters that an optimizer trains, as that of a model's wrapper has."""
    groups = [group for each in objects if isinstance(each, torch.optim.Optimizer) for group in each.param_groups]
    trained = {each.data_ptr() for group in groups for each in group["params"] if _is_plain(each)}
    return sum(size_of(each) for _, each in leaves(state) if _is_plain(each) and each.data_ptr() in trained) > SMALL_BYTES_MAX


def _is_plain(tensor: Any) -> bool:
    return type(tensor) in (torch.Tensor, torch.nn.Parameter) and is_dense(tensor)


def large_per_rank(name: str, kind: Kind, size: int) -> str:
    line = f"`{name}` has {size / 1e6:,.0f} MB of per-rank state. Muster reads it several times in each step, which slows training. "
    if kind is Kind.GUESSED:
        line += f"It is also copied as shared state, which takes several times its size in memory; muster.PerRank({name}) avoids that. "
        return line + "If it is the same on all ranks, make it a torch.nn.Module"
    return line + "Leave data that the script can rebuild out of its state"


def _is_metric(value: Any) -> bool:
    return any(each.__module__.startswith("torchmetrics.") for each in type(value).__mro__)


@functools.lru_cache(maxsize=None)
def _probe_metrics() -> None:
    lacking = missing("torchmetrics", torchmetrics.METRIC)
    if lacking:
        validation.warn(f"what a metric has accumulated may be wrong after a recovery, because {lacking}")


class _Metric:
    """A metric or collection of TorchMetrics, whose `state_dict` leaves out the accumulated values."""

    def __init__(self, metric: Any) -> None:
        _probe_metrics()
        self._parts = {name: part for name, part in metric.named_modules() if hasattr(part, "_defaults")}

    def state_dict(self) -> dict[str, Any]:
        return {
            name: {key: getattr(part, key) for key in (*part._defaults, "_update_count") if hasattr(part, key)}
            for name, part in self._parts.items()
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        for name, part in self._parts.items():
            for key, value in state[name].items():
                setattr(part, key, value)
            part._computed = None
