"""Loads a saved state into the script's objects."""

from __future__ import annotations

import contextlib
from typing import Any

import torch
from torch.nn import BatchNorm1d, Module
from torch.optim import Optimizer

from .._private_names.torch import LOADING_IN_PLACE
from .._tensors.layouts import is_dense, overwrite, permuted_strides, with_strides
from .._tensors.memory import adopt, is_same
from .._tensors.parts import DTensor, stored
from . import extra_states
from .sharded_optimizer import BY_ELEMENT

# The methods and hooks by which a module may customize how it is loaded or asked for its state.
_METHODS = ("state_dict", "_save_to_state_dict", "get_extra_state", "set_extra_state")
_HOOKS = (
    "_state_dict_hooks",
    "_state_dict_pre_hooks",
    "_load_state_dict_pre_hooks",
    "_load_state_dict_post_hooks",
)
_OPTIMIZER_HOOKS = (
    "_optimizer_state_dict_pre_hooks",
    "_optimizer_state_dict_post_hooks",
    "_optimizer_load_state_dict_pre_hooks",
    "_optimizer_load_state_dict_post_hooks",
)


def give(own: Any, state: Any) -> None:
    """As `load`, for a state that no other object refers to."""
    load(own, _Given(state) if isinstance(own, Optimizer) else state)


@extra_states.trusted()
def load(own: Any, state: Any) -> None:
    """As `own.load_state_dict(state)`. A module's method looks at each name once for each submodule, which
    takes 3 s for 3,000 layers. Where the method would only copy, the copy is made here."""
    if isinstance(own, Module) and _is_plain(own):
        mine = own.state_dict()
        if _alike(mine, state):
            if any(tensor.is_sparse for tensor in mine.values()):  # a copy into a detached sparse tensor would not reach the module
                mine = own.state_dict(keep_vars=True)
            with torch.no_grad():
                for name, tensor in mine.items():
                    write(_own(tensor), _own(state[name]))
            return
    entries = _by_parameter(own, state) if isinstance(own, Optimizer) and type(own).state_dict is Optimizer.state_dict else {}
    with getattr(torch.optim, "preserve_state_dtype_on_load", contextlib.nullcontext)():  # from PyTorch 2.16 on
        own.load_state_dict(state)
    for parameter, saved in entries.items():
        _undo_casts(own.state[parameter], saved)
    if entries:
        _align_fused(own)


def _by_parameter(optimizer: Optimizer, saved: dict[str, Any]) -> dict[torch.Tensor, Any]:
    groups = zip(optimizer.param_groups, saved["param_groups"])
    pairs = (pair for group, saved_group in groups for pair in zip(group["params"], saved_group["params"]))
    return {parameter: saved["state"][index] for parameter, index in pairs if isinstance(saved["state"].get(index), dict)}


def _undo_casts(loaded: dict[str, Any], saved: dict[str, Any]) -> None:
    """PyTorch casts a loaded state to its parameter's dtype, which would round the float32 moments of a bfloat16 model."""
    for key, tensor in saved.items():
        if key != "step" and torch.is_tensor(tensor) and torch.is_tensor(loaded.get(key)) and loaded[key].dtype != tensor.dtype:
            loaded[key] = tensor.to(loaded[key].device)


def _align_fused(optimizer: Optimizer) -> None:
    """A fused update pairs the elements of a parameter and its state by their place in memory, and the saved state may be of a
    model with another memory format."""
    for parameter in (each for group in optimizer.param_groups if group.get("fused") for each in group["params"]):
        state = optimizer.state.get(parameter, {})
        for key, tensor in state.items():
            if type(tensor) is torch.Tensor and tensor.shape == parameter.shape and is_dense(tensor):
                strides = permuted_strides(parameter)
                state[key] = with_strides(tensor, strides) if strides else tensor.contiguous()


@torch.no_grad()
def write(tensor: torch.Tensor, value: torch.Tensor) -> None:
    """As `tensor.copy_(value)`; does nothing if the value is there already."""
    if not is_same(tensor, value):
        overwrite(tensor, value)


def loads_in_place(own: Any) -> bool:
    """Whether writing into the tensors of its `state_dict`, and loading those tensors, is the same as loading other tensors."""
    if isinstance(own, Module):
        return _is_plain(own)
    return LOADING_IN_PLACE.works and type(own) in BY_ELEMENT and not any(getattr(own, hooks, None) for hooks in _OPTIMIZER_HOOKS)


def adopt_from(own: Any, former: Any) -> None:
    """Parameters and buffers take over the memory of those in `former` where they can, so that `load` need not copy them."""
    if not (isinstance(own, Module) and isinstance(former, Module) and _is_plain(own) and _is_plain(former)):
        return
    mine, theirs = own.state_dict(keep_vars=True), former.state_dict(keep_vars=True)
    pairs = [(stored(mine[name]), stored(theirs[name])) for name in mine if name in theirs]
    taken = set()  # two tensors must not come to share one memory
    for tensor, before in pairs:
        if before.layout == torch.strided and type(before) in (torch.Tensor, torch.nn.Parameter) and before.data_ptr() not in taken:
            taken.add(before.data_ptr())
            adopt(tensor, before)


class _Given(dict):
    """Before PyTorch 2 optimizers copy the state that they are given, tensor by tensor, which takes half a
    second for 3,000 layers."""

    def __deepcopy__(self, _: Any) -> dict[str, Any]:
        return dict(self)


def _is_plain(module: Module) -> bool:
    if not LOADING_IN_PLACE.works:
        return False
    loaders = (Module._load_from_state_dict, BatchNorm1d._load_from_state_dict)  # the latter only adds the keys that old states lack
    return type(module).load_state_dict is Module.load_state_dict and all(
        type(part)._load_from_state_dict in loaders
        and all(getattr(type(part), name) is getattr(Module, name) for name in _METHODS)
        and all(_gathers(hook) for hooks in _HOOKS for hook in getattr(part, hooks, {}).values())
        and not any(name in part.__dict__ for name in ("load_state_dict", *_METHODS))
        for part in module.modules()
    )


def _gathers(hook: Any) -> bool:
    """Whether the hook belongs to `fully_shard`. That hook reshards the parameters, which is already done when `state_dict` returns."""
    return getattr(hook, "__module__", "").startswith("torch.distributed.fsdp._fully_shard")


def _own(tensor: Any) -> Any:
    """This rank's shard of the tensor. A copy between DTensors would have PyTorch search for a strategy for each shape."""
    return tensor.to_local() if isinstance(tensor, DTensor) else tensor


def _alike(mine: dict[str, Any], state: Any) -> bool:
    """Whether each entry of `state` is a tensor of the same shape as in `mine`, or the same shard of such a tensor."""
    return (
        isinstance(state, dict)
        and mine.keys() == state.keys()
        and all(
            type(tensor) in (torch.Tensor, DTensor)
            and isinstance(state[name], torch.Tensor)
            and type(state[name]) in (type(tensor), torch.nn.Parameter)
            and state[name].shape == tensor.shape
            and _own(state[name]).shape == _own(tensor).shape
            for name, tensor in mine.items()
        )
    )
