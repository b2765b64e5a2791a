"""The one rule for an edited hyperparameter: a value wins if the script now constructs it differently than when the state was saved.

Loading an optimizer or a scheduler puts back its learning rate and all other settings. So each saved state also says how
its script constructed them. A difference is set again after loading; everything else stays as training has left it. Without an
edit, a difference may be chance, or follow from the number of ranks or from the script's own checkpoint.
"""

from __future__ import annotations

import copy
import json
import math
import numbers
import time
import warnings
from collections.abc import Iterator, Mapping
from typing import Any, Dict

import torch
from torch.optim import Optimizer, lr_scheduler

from . import additions, edition
from .edition import revision
from .perrank import PerRank

KEY = "muster.hyperparameters"  # in a saved state

# A script that has loaded its own checkpoint constructs these attributes with other values too.
COUNTERS = {"last_epoch", "_step_count", "_last_lr", "best", "num_bad_epochs", "cooldown_counter", "T_cur", "T_i", "num_steps", "last_batch_iteration"}
NO_SETTINGS = {"params", "param_names", *COUNTERS}
SCHEDULER_SIGNS = {"last_epoch", "base_lrs", "_schedulers", "lr_decay_steps", "last_batch_iteration"}  # the last two: Megatron, DeepSpeed
TELLING = {"lr", "initial_lr", "max_lr", "weight_decay", "eps"}
LIBRARIES = ("muster.", "torch.", "accelerate.", "transformers.", "lightning", "pytorch_lightning.", "deepspeed.", "builtins")
CLOCK_SECONDS = 3600
ITEMS_MAX = 1000  # a longer list would slow each snapshot down

# The `get_lr` of these schedulers depends only on their settings and the step.
FORMULAS = (lr_scheduler.LambdaLR, lr_scheduler.OneCycleLR, lr_scheduler.CyclicLR, lr_scheduler.CosineAnnealingWarmRestarts)

Settings = Dict[str, Any]  # of one parameter group or scheduler

_first: dict[str, Settings] = {}  # an object may outlive the training function, and is no longer as constructed then
_origins: dict[str, int | None] = {}  # the world size of that time; None if the script had loaded a checkpoint into its optimizers


class Hyperparameters:
    """Created before a saved state is loaded into the objects.

    is_first: the objects are as the script has constructed them, whatever objects of these names this process has had before

    is_edited: after `override`, whether the user has changed the job since the state was saved
    """

    def __init__(self, objects: Mapping[str, Any], world_size: int = 1, is_first: bool = False) -> None:
        objects = {name: each.value if isinstance(each, PerRank) else each for name, each in objects.items()}
        self._optimizers = {name: _inner(each) for name, each in objects.items() if isinstance(_inner(each), Optimizer) and _is_optimizer(each)}
        self._optimizers = {name: each for name, each in self._optimizers.items() if name == _first_name(self._optimizers, each)}
        self._schedulers = {label: found for name, each in objects.items() for label, found in _schedulers(name, each)}
        self._models = {name: each for name, each in objects.items() if isinstance(each, torch.nn.Module)}
        recognized = {*self._models, *self._schedulers}
        self._others = {name: each for name, each in objects.items() if name not in recognized and _is_scripts_state(each)}
        first, origins = ({}, {}) if is_first else (_first, _origins)
        now = {**{label: _settings(holder) for label, holder in self._holders().items()}, **self._flags(), **self._numbers()}
        self._built = {label: first.setdefault(label, each) for label, each in now.items()}
        self._origin = origins.setdefault("first", None if any(each.state for each in self._optimizers.values()) else world_size)
        self.saved = json.dumps([revision(), self._built, self._origin, edition.number], default=repr)
        self.is_edited, self.has_optimizer = False, bool(self._optimizers)

    def _holders(self) -> dict[str, dict[str, Any]]:
        groups = {label: group for name, each in self._optimizers.items() for label, group in _groups(name, each)}
        return {**groups, **{label: vars(each) for label, each in self._schedulers.items()}}

    def _flags(self) -> dict[str, Settings]:
        flags = {name: "".join("01"[each.requires_grad] for each in model.parameters()) for name, model in self._models.items()}
        return {f"{name}.requires_grad": {"flags": each} for name, each in flags.items()}

    def _numbers(self) -> dict[str, Settings]:
        return {f"{name}.": {key: each for key, each in vars(own).items() if type(each) is float} for name, own in self._others.items()}

    def override(self, saved: str | None, is_new_start: bool = False, is_edited: bool = False) -> list[str]:
        """Called after loading. Returns a line for each value that the script constructs differently, whether it takes effect or not.

        saved: the attribute of that name in the process that has saved the state
        is_new_start: the state is from before the user has started the run again
        is_edited: the caller knows of an edit"""
        former_revision, former, origin, number = _stored(saved)
        self.is_edited = is_edited or edition.is_edited(former_revision, number)
        additions.decide_trainable(())
        if not (self.is_edited or is_new_start):
            return []
        if not saved:
            return self._unrecorded()
        own = json.loads(self.saved)[1]
        changed = {label: [key for key in own[label] if _differs(former[label], own[label], key)] for label in own if label in former}
        if not self.is_edited and (self._origin is None or origin != self._origin):
            return self._kept(changed, former) if None not in (origin, self._origin) else []
        cause = "the script" if former_revision == revision() else "the reload"
        is_changed = self.is_edited or any(changed.get(label) for label in self._holders())
        lines = self._apply(changed, former, cause) if is_changed else []
        return [*lines, *self._override_flags(former, cause), *(self._restored_numbers(former) if self.is_edited else ())]

    def _apply(self, changed: Mapping[str, list[str]], former: Mapping[str, Settings], cause: str) -> list[str]:
        holders = self._holders()
        before = {label: _settings(holder) for label, holder in holders.items()}
        for label in self._schedulers.keys() & changed.keys():
            self._override_scheduler(label, changed[label], former[label])
        for name, optimizer in self._optimizers.items():
            groups = dict(_groups(name, optimizer))
            for label in groups.keys() & changed.keys():
                _override_group(groups[label], self._built[label], former[label], changed[label])
            schedulers = [label for label, each in self._schedulers.items() if any(one is optimizer for one in _inners(each.optimizer))]
            if len(schedulers) == 1:
                _recompute(self._schedulers[schedulers[0]], any(changed.get(label) for label in (*groups, *schedulers)))
        for scheduler in self._schedulers.values():
            _follow_rates(scheduler, [before[label].get("lr") for label in self._labels_of(scheduler.optimizer)])
        for label in self._schedulers.keys() & changed.keys():  # some schedulers save only their step
            before[label].update({key: former[label][key] for key in changed[label] if before[label].get(key) == self._built[label][key] and key in former[label]})
        return [line for label, holder in holders.items() for line in _lines(f"{cause} changes {label}", before[label], _settings(holder))]

    def _kept(self, changed: Mapping[str, list[str]], former: Mapping[str, Settings]) -> list[str]:
        """Muster keeps the global batch where it can, so a rate that the script derives from the number of ranks must not change."""
        pairs = [(label, key) for label in self._holders() for key in changed.get(label, ()) if key in former[label]]
        values = [f"{label} {key} {_shown(former[label][key])} and not {_shown(self._built[label][key])}" for label, key in pairs]
        return [f"only the number of ranks has changed, so the run keeps {', '.join(values)}; edit the job to change that"] if values else []

    def _unrecorded(self) -> list[str]:
        """A state of an earlier release does not say how it was constructed."""
        loaded = {label: _settings(holder) for label, holder in self._holders().items()}
        pairs = [(label, key) for label, each in loaded.items() for key in each.keys() & self._built.get(label, {}).keys() & TELLING]
        pairs = [(label, key) for label, key in sorted(pairs) if key != "lr" or "initial_lr" not in loaded[label]]
        values = [f"{label} {key} {_shown(loaded[label][key])}" for label, key in pairs if _differs(loaded[label], self._built[label], key)]
        cause = "the state is of an earlier release; once the run has saved a step, a change of the script's values takes effect"
        return [f"the run keeps {', '.join(values)}, because {cause}"] if values else []

    def _override_flags(self, former: Mapping[str, Settings], cause: str) -> list[str]:
        changed: dict[str, tuple[Any, bool]] = {}
        for name, model in self._models.items():
            named, label = dict(model.named_parameters()), f"{name}.requires_grad"
            saved = former.get(label, {}).get("flags", "")
            then = dict(zip(map(id, additions.former(list(named.values()), len(saved))), saved))
            flags = zip(named.items(), self._built[label]["flags"])
            changed.update({key: (each, flag == "1") for (key, each), flag in flags if then.get(id(each), flag) != flag})
        additions.decide_trainable(changed.values())
        return [f"{cause} changes requires_grad of {additions.in_words(changed)}"] if changed else []

    def _restored_numbers(self, former: Mapping[str, Settings]) -> list[str]:
        """Only an object's own code knows which of its numbers are settings."""
        lines = []
        for label, loaded in self._numbers().items():
            own, then = self._built[label], former.get(label, {})
            kept = [key for key in loaded.keys() & own.keys() & then.keys() if own[key] not in (then[key], loaded[key]) and not is_clock(own[key])]
            lines += [
                f"`{label}{key}` stays {_shown(loaded[key])} although the script now begins with {_shown(own[key])}, because the object's"
                " load_state_dict restores it; set it after the restore"
                for key in sorted(kept)
            ]
        return lines

    def _labels_of(self, optimizer: Any) -> list[str]:
        return [label for name, each in self._optimizers.items() if each is _inner(optimizer) for label, _ in _groups(name, each)]

    def _override_scheduler(self, label: str, keys: list[str], former: Settings) -> None:
        """An attribute that training has changed is state, whatever the script begins with."""
        values = vars(self._schedulers[label])
        loaded = json.loads(json.dumps(_settings(values), default=repr))
        for key in keys:
            if key == "base_lrs" or (key in former and loaded.get(key) == former[key]):
                _assign(values, key, self._built[label][key])


def _stored(saved: str | None) -> tuple[int, dict[str, Settings], int | None, int]:
    """The inverse of `Hyperparameters.saved`, whose last fields the states of earlier releases lack."""
    fields: list[Any] = json.loads(saved) if saved else [revision(), {}]
    return fields[0], fields[1], next(iter(fields[2:]), None), next(iter(fields[3:]), 0)


def _inner(optimizer: Any) -> Any:
    """The optimizer without the wrappers of Accelerate, Fabric, Lightning, DeepSpeed or Megatron."""
    own = getattr(optimizer, "__dict__", {})
    inner = getattr(optimizer, "optimizer", None) if isinstance(optimizer, Optimizer) else own.get("optimizer")
    return _inner(inner) if inner is not optimizer and _is_optimizer(inner) else optimizer


def _inners(optimizer: Any) -> list[Any]:
    """Megatron chains an optimizer for the experts to the optimizer of the other layers."""
    return [_inner(each) for each in getattr(optimizer, "__dict__", {}).get("chained_optimizers", [optimizer])]


def _is_optimizer(value: Any) -> bool:
    return not isinstance(value, torch.nn.Module) and hasattr(type(value), "zero_grad") and hasattr(type(value), "step")


def _first_name(optimizers: Mapping[str, Any], optimizer: Any) -> str:
    return next(name for name, each in optimizers.items() if each is optimizer)


def _is_scripts_state(value: Any) -> bool:
    is_own = hasattr(value, "__dict__") and not f"{type(value).__module__}.".startswith(LIBRARIES)
    return is_own and hasattr(type(value), "load_state_dict") and not _is_optimizer(value)


def is_clock(value: float) -> bool:
    """Whether the number looks like a recent reading of a clock, which differs in each process."""
    return abs(value - time.time()) < CLOCK_SECONDS or max(10.0, time.monotonic() - CLOCK_SECONDS) < value <= time.monotonic()


def _groups(name: str, optimizer: Optimizer) -> list[tuple[str, dict[str, Any]]]:
    return [(f"{name}.param_groups[{index}]", group) for index, group in enumerate(optimizer.param_groups)]


def _schedulers(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yields the scheduler, with the schedulers within a SequentialLR, and without Accelerate's wrapper."""
    own = getattr(value, "__dict__", {})
    if "scheduler" in own and "optimizers" in own:
        yield from _schedulers(name, own["scheduler"])
    elif _is_optimizer(own.get("optimizer")) and not _is_optimizer(value) and SCHEDULER_SIGNS & own.keys():
        yield name, value
        for index, inner in enumerate(own.get("_schedulers", ())):
            yield from _schedulers(f"{name}[{index}]", inner)


def _settings(holder: dict[str, Any]) -> Settings:
    settings = {}
    for key, value in holder.items():
        if isinstance(key, str) and key not in NO_SETTINGS:
            try:
                settings[key] = _plain(value)
            except (TypeError, RuntimeError):  # also a cycle, or a tensor without data
                continue
    return settings


def _plain(value: Any) -> Any:
    """A copy with numbers for tensors. Raises TypeError for anything but plain data."""
    if value is None or isinstance(value, (bool, int, str)):
        return value
    if isinstance(value, numbers.Real) or (type(value) is torch.Tensor and value.numel() == 1):
        return float(value)
    if type(value) in (list, tuple) and len(value) <= ITEMS_MAX:
        return type(value)(map(_plain, value))
    if isinstance(value, dict) and len(value) <= ITEMS_MAX and all(isinstance(key, (int, float, str)) for key in value):
        same = copy.copy(value)
        for key, inner in value.items():
            same[key] = _plain(inner)
        return same
    raise TypeError(type(value))


def _differs(former: Settings, own: Settings, key: str) -> bool:
    return key not in former or repr(former[key]) != repr(own[key])  # NaN equals itself


def _assign(holder: dict[str, Any], key: str, value: Any) -> None:
    """A tensor stays a tensor, for a compiled or captured update."""
    if torch.is_tensor(holder.get(key)) and isinstance(value, numbers.Real):
        holder[key] = torch.full_like(holder[key], value)
    else:
        holder[key] = copy.deepcopy(value)


def _override_group(group: dict[str, Any], own: Settings, former: Settings, changed: list[str]) -> None:
    """Under a scheduler the rate stays at its point of the schedule, and changes by the factor of the initial rate."""
    for key in set(changed) - {"lr", "initial_lr"}:
        _assign(group, key, own[key])
    if own.get("lr") is None:
        return
    base = "initial_lr" if "initial_lr" in own else "lr"  # a scheduler may be made after `run.restore`
    if ("initial_lr" in own) != ("initial_lr" in former):  # a scheduler is new, or gone
        group.pop("initial_lr", None)
        group.update({key: own[key] for key in ("lr", "initial_lr") if key in own})
    elif base in changed:
        initial = float(group.get("initial_lr") or 0)
        _assign(group, "lr", own[base] * (float(group["lr"]) / initial) if initial else own["lr"])
        if "initial_lr" in group:
            _assign(group, "initial_lr", own[base])


def _recompute(scheduler: Any, changed: bool) -> None:
    """The next update takes its rate from the new schedule, where the schedule has a formula. The function of a LambdaLR may have
    changed without any setting."""
    if changed and ("lr_decay_steps" in vars(scheduler) or "last_batch_iteration" in vars(scheduler)):
        scheduler.step(vars(scheduler).get("last_batch_iteration", 0))  # Megatron's takes an increment, and DeepSpeed's a step
        return
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # PyTorch warns of `get_lr` outside of `step`
        if type(scheduler) is lr_scheduler.LambdaLR or (changed and type(scheduler) in FORMULAS):
            rates = scheduler.get_lr()
        elif changed and type(scheduler) is lr_scheduler.CosineAnnealingLR:
            share = (1 + math.cos(math.pi * scheduler.last_epoch / scheduler.T_max)) / 2  # its `get_lr` starts from the last rate
            rates = [scheduler.eta_min + (base - scheduler.eta_min) * share for base in scheduler.base_lrs]
        else:
            return
    if changed or list(map(float, rates)) != list(map(float, scheduler.get_last_lr())):
        for group, rate in zip(scheduler.optimizer.param_groups, rates):
            _assign(group, "lr", float(rate))


def _follow_rates(scheduler: Any, loaded: list[Any]) -> None:
    """Updates the result of `get_last_lr`, which loggers call."""
    rates = [group.get("lr") for group in scheduler.optimizer.param_groups]
    if loaded and hasattr(scheduler, "_last_lr") and list(map(_plain, rates)) != loaded:
        scheduler._last_lr = copy.deepcopy(rates)


def _lines(heading: str, before: Settings, after: Settings) -> list[str]:
    keys = [key for key in after if _differs(before, after, key)]
    changes = [f"{key} from {_shown(before.get(key))} to {_shown(after[key])}" for key in keys]
    return [f"{heading}: {', '.join(changes)}"] if changes else []


def _shown(value: Any) -> str:
    return f"{value:.6g}" if isinstance(value, float) else f"{value!r:.200}"
