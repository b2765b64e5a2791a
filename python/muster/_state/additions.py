"""Lets a saved state load although the script has added frozen modules, whose tensors keep their initial values."""

from __future__ import annotations

import sys
import weakref
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, TypeVar

import torch

from .._patching import Patches

NAMES_SHOWN = 5

_T = TypeVar("_T")

_added: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()  # parameters and layers, by address
_decided: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()  # parameters that the user has frozen or thawed


def in_words(names: Collection[str]) -> str:
    more = len(names) - NAMES_SHOWN
    return ", ".join(sorted(names)[:NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")


def fresh(names: Collection[str]) -> str:
    return f"these tensors are not in the saved state, and keep their initial values: {in_words(names)}"


def admit(model: torch.nn.Module, names: Collection[str], is_trained: Callable[[Any], bool] = lambda each: each.requires_grad) -> bool:
    """Returns whether a saved state can do without these entries of the model's `state_dict`, and then notes them as added."""
    if not names:
        return True
    parameters = dict(model.named_parameters(remove_duplicate=False)) if _lists_aliases() else dict(model.named_parameters())
    if any(is_trained(parameters[name]) for name in names if name in parameters):
        return False
    added, kept = set(names), {*parameters, *dict(model.named_buffers())} - set(names)
    saved = {id(parameters[name]) for name in kept if name in parameters}
    _added.update({id(parameters[name]): parameters[name] for name in added if name in parameters and id(parameters[name]) not in saved})
    layers = _holders(added) - _holders(kept)
    _added.update({id(layer): layer for path, layer in model.named_modules() if layers & _holders([f"{path}."])})
    return True


def _lists_aliases() -> bool:
    return "remove_duplicate" in torch.nn.Module.named_parameters.__code__.co_varnames  # from PyTorch 2 on


def _holders(names: Iterable[str]) -> set[str]:
    """Returns the paths of all layers around these tensors."""
    return {name[:at] for name in names for at, letter in enumerate(name) if letter == "."}


def former(items: Sequence[_T], count: int) -> Sequence[_T]:
    """Returns the parameters or layers to which a saved list of this length refers; empty if they cannot be identified."""
    earlier = items if len(items) == count else [each for each in items if id(each) not in _added]
    return earlier if len(earlier) == count else ()


def load_modes(layers: Sequence[torch.nn.Module], saved: Sequence[Any]) -> None:
    for layer, training in zip(former(layers, len(saved)), saved):
        layer.training = bool(training)


def load_trainable(parameters: Sequence[Any], saved: Sequence[Any]) -> None:
    for parameter, flag in zip(former(parameters, len(saved)), saved):
        if parameter.requires_grad != bool(flag) and id(parameter) not in _decided:
            parameter.requires_grad_(bool(flag))


def decide_trainable(flags: Iterable[tuple[Any, bool]]) -> None:
    """Sets flags that the user has changed, and that `load_trainable` leaves alone until the next call."""
    _decided.clear()
    for parameter, flag in flags:
        _decided[id(parameter)] = parameter.requires_grad_(flag)


def widened(optimizer: Any, saved: Any) -> Any:
    """Returns an optimizer's saved state with a place for each added parameter, as `model.parameters()` includes the added ones."""
    groups = saved.get("param_groups", ()) if _added and isinstance(saved, Mapping) and "state" in saved else ()
    pairs = list(zip(optimizer.param_groups, groups))
    sizes = [(len(own["params"]), len(group["params"])) for own, group in pairs]
    if all(now == then for now, then in sizes) or any(len(former(own["params"], then)) != then for (own, _), (_, then) in zip(pairs, sizes)):
        return saved
    unused = iter(range(sum(now for now, _ in sizes) + 1, 1 << 62))  # beyond the saved numbers
    wider = []
    for own, group in pairs:
        numbers = dict(zip(map(id, former(own["params"], len(group["params"]))), group["params"]))
        names = {"param_names": own["param_names"]} if "param_names" in own else {}
        wider.append({**group, **names, "params": [numbers[id(each)] if id(each) in numbers else next(unused) for each in own["params"]]})
    return {**saved, "param_groups": [*wider, *groups[len(wider) :]]}


def tolerate(patches: Patches, say: Callable[[str], None]) -> None:
    """Until the patches are closed, the loads of a framework take a state that lacks frozen tensors."""

    def load_model(plain: Callable[..., Any], model: torch.nn.Module, state_dict: Any, strict: bool = True, **named: Any) -> Any:
        result = plain(model, state_dict, False, **named)
        if not strict or not (result.missing_keys or result.unexpected_keys):
            return result
        if result.unexpected_keys or not admit(model, result.missing_keys):
            return plain(model, state_dict, True, **named)  # the strict load's error names the tensors
        say(fresh(result.missing_keys))
        return result._replace(missing_keys=[])

    patches.wrap(torch.nn.Module, "load_state_dict", load_model)
    patches.wrap(torch.optim.Optimizer, "load_state_dict", lambda plain, own, state_dict: plain(own, widened(own, state_dict)))
    if hasattr(sys.modules.get("deepspeed"), "DeepSpeedEngine"):
        patches.wrap(sys.modules["deepspeed"].DeepSpeedEngine, "load_module_state_dict", _load_into_engine)


def _load_into_engine(plain: Callable[..., Any], engine: Any, checkpoint: Any, *arguments: Any, **named: Any) -> Any:
    """From stage 2 on, ZeRO also expects a fragment of each frozen parameter, apart from the model's state. Stage 3 has no shapes in
    that state, and would name no tensor that does not fit."""
    saved = {name: tuple(shape) for group in checkpoint.get("param_shapes") or () for name, shape in group.items()}
    own = {name: tuple(each.ds_shape) for name, each in engine.module.named_parameters() if hasattr(each, "ds_shape")}
    reshaped = [name for name in own.keys() & saved.keys() if own[name] != saved[name]]
    if reshaped:
        raise RuntimeError(f"Error in loading state_dict: these parameters have another shape now: {in_words(reshaped)}")
    fragments = checkpoint.get("frozen_param_fragments")
    for name, each in engine.module.named_parameters() if fragments is not None else ():
        if name not in checkpoint["module"] and not each.requires_grad:
            fragments[name] = getattr(each, "ds_tensor", each)
    return plain(engine, checkpoint, *arguments, **named)
