"""Lets the hyperparameters of a script that is reloaded, or started again with other settings, win over the saved ones.

Loading an optimizer or a scheduler puts back its learning rate and all other settings. So each saved state also says how
its script constructed them. What a reloaded script constructs differently is set again after loading; everything else stays
as training has left it.
"""

from __future__ import annotations

import copy
import json
import math
import numbers
import os
import warnings
from collections.abc import Iterator
from typing import Any, Dict

import torch
from torch.optim import Optimizer, lr_scheduler

from .perrank import PerRank

VARIABLE = "MUSTER_REVISION"  # as in the Java class Revision
KEY = "muster.hyperparameters"  # in a saved state

# A script that has loaded its own checkpoint constructs these with other values too.
COUNTERS = {"last_epoch", "_step_count", "_last_lr", "best", "num_bad_epochs", "cooldown_counter", "T_cur", "T_i"}
NO_SETTINGS = {"params", "param_names", *COUNTERS}
SCHEDULER_SIGNS = {"last_epoch", "base_lrs", "_schedulers"}
ITEMS_MAX = 1000  # a longer list would slow each snapshot down

# Their `get_lr` depends only on their settings and the step.
FORMULAS = (lr_scheduler.LambdaLR, lr_scheduler.OneCycleLR, lr_scheduler.CyclicLR, lr_scheduler.CosineAnnealingWarmRestarts)

Settings = Dict[str, Any]  # of one parameter group or scheduler

_first: dict[str, Settings] = {}  # an object may outlive the training function, and is no longer as constructed then
_origins: dict[str, int | None] = {}  # the world size of that time; None if the script had loaded a checkpoint into its optimizers


def revision() -> int:
    """The number of the reload that this process belongs to; 0 before the first."""
    return int(os.environ.get(VARIABLE) or 0)


class Hyperparameters:
    """Made before the objects of `run.restore` are loaded."""

    def __init__(self, objects: dict[str, Any], world_size: int = 1) -> None:
        objects = {name: each.value if isinstance(each, PerRank) else each for name, each in objects.items()}
        self._optimizers = {name: _inner(each) for name, each in objects.items() if isinstance(each, Optimizer)}
        self._schedulers = {label: found for name, each in objects.items() for label, found in _schedulers(name, each)}
        self._built = {label: _first.setdefault(label, _settings(holder)) for label, holder in self._holders().items()}
        self._origin = _origins.setdefault("first", None if any(each.state for each in self._optimizers.values()) else world_size)
        self.saved = json.dumps([revision(), self._built, self._origin], default=repr)

    def _holders(self) -> dict[str, dict[str, Any]]:
        groups = {label: group for name, each in self._optimizers.items() for label, group in _groups(name, each)}
        return {**groups, **{label: vars(each) for label, each in self._schedulers.items()}}

    def override(self, saved: str | None, is_new_start: bool = False) -> list[str]:
        """After loading. Returns a line for each value that has changed.

        saved: the attribute of that name in the process that has saved the state
        is_new_start: the user has started the run again. A difference is then the user's, unless the script may have derived it"""
        stored: Any = json.loads(saved) if saved else (revision(), {})
        former_revision, former, *origin = stored
        holders = self._holders()
        before = {label: _settings(holder) for label, holder in holders.items()}
        own = json.loads(self.saved)[1]
        changed = {label: [key for key in own[label] if _differs(former[label], own[label], key)] for label in own if label in former}
        is_edited = is_new_start and self._origin is not None and origin == [self._origin] and any(changed.values())
        if former_revision == revision() and not is_edited:
            return []
        cause = "the script" if former_revision == revision() else "the reload"
        for label in self._schedulers.keys() & changed.keys():
            self._override_scheduler(label, changed[label], former[label])
        for name, optimizer in self._optimizers.items():
            groups = dict(_groups(name, optimizer))
            for label in groups.keys() & changed.keys():
                _override_group(groups[label], self._built[label], former[label], changed[label])
            schedulers = [label for label, each in self._schedulers.items() if _inner(each.optimizer) is optimizer]
            if len(schedulers) == 1:
                _recompute(self._schedulers[schedulers[0]], any(changed.get(label) for label in (*groups, *schedulers)))
        for scheduler in self._schedulers.values():
            _follow_rates(scheduler, [before[label].get("lr") for label in self._labels_of(scheduler.optimizer)])
        return [line for label, holder in holders.items() for line in _lines(f"{cause} changes {label}", before[label], _settings(holder))]

    def _labels_of(self, optimizer: Any) -> list[str]:
        return [label for name, each in self._optimizers.items() if each is _inner(optimizer) for label, _ in _groups(name, each)]

    def _override_scheduler(self, label: str, keys: list[str], former: Settings) -> None:
        """An attribute that training has changed is state, whatever the script begins with."""
        values = vars(self._schedulers[label])
        loaded = json.loads(json.dumps(_settings(values), default=repr))
        for key in keys:
            if key == "base_lrs" or (key in former and loaded.get(key) == former[key]):
                _assign(values, key, self._built[label][key])


def _inner(optimizer: Any) -> Any:
    """Without the wrappers of Accelerate, Fabric or Lightning."""
    inner = getattr(optimizer, "optimizer", None)
    return _inner(inner) if isinstance(inner, Optimizer) and inner is not optimizer else optimizer


def _groups(name: str, optimizer: Optimizer) -> list[tuple[str, dict[str, Any]]]:
    return [(f"{name}.param_groups[{index}]", group) for index, group in enumerate(optimizer.param_groups)]


def _schedulers(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """With those within a SequentialLR, and without Accelerate's wrapper."""
    own = getattr(value, "__dict__", {})
    if "scheduler" in own and "optimizers" in own:
        yield from _schedulers(name, own["scheduler"])
    elif isinstance(own.get("optimizer"), Optimizer) and not isinstance(value, Optimizer) and SCHEDULER_SIGNS & own.keys():
        yield name, value
        for index, inner in enumerate(own.get("_schedulers", ())):
            yield from _schedulers(f"{name}[{index}]", inner)


def _settings(holder: dict[str, Any]) -> Settings:
    found = {}
    for key, value in holder.items():
        if isinstance(key, str) and key not in NO_SETTINGS:
            try:
                found[key] = _plain(value)
            except (TypeError, RuntimeError):  # also a cycle, or a tensor without data
                continue
    return found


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
    """A tensor stays one, for a compiled or captured update."""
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
    """The next update takes its rate from the new schedule, where that has a formula. The function of a LambdaLR may have
    changed without any setting."""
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
    """For `get_last_lr`, which loggers call."""
    rates = [group.get("lr") for group in scheduler.optimizer.param_groups]
    if loaded and hasattr(scheduler, "_last_lr") and list(map(_plain, rates)) != loaded:
        scheduler._last_lr = copy.deepcopy(rates)


def _lines(heading: str, before: Settings, after: Settings) -> list[str]:
    keys = [key for key in after if _differs(before, after, key)]
    changes = [f"{key} from {_shown(before.get(key))} to {_shown(after[key])}" for key in keys]
    return [f"{heading}: {', '.join(changes)}"] if changes else []


def _shown(value: Any) -> str:
    return f"{value:.6g}" if isinstance(value, float) else f"{value!r:.200}"
