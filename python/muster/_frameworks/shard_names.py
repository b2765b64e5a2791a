"""What a reader without the script needs to make whole models of the ranks' shards; as in the Java class `RankShards`."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Sequence
from typing import Any

import torch
from torch.nn.parallel import DistributedDataParallel

from .._tensors.parts import DTensor, Part, local

_described: weakref.WeakKeyDictionary[torch.nn.Module, tuple[int, dict[str, Any]]] = weakref.WeakKeyDictionary()


def describe(model: torch.nn.Module, units: Sequence[Any]) -> dict[str, Any]:
    """Returns further entries for a rank's file, which change only with the number of the model's parameters.

    places: by the name of a sharded parameter, the shape of the whole, and the offset of this rank's part. The offset has one number
        if the part is a range of the flattened whole. None where shape and offset are unknown
    aliases: the name under which a tensor is saved, by its other names, such as that of a tied weight
    wrappers: the paths of the DDP modules

    units: the model's FSDP1 units"""
    count = sum(1 for _ in model.parameters())
    if _described.get(model, (None,))[0] != count:
        layers = model.named_modules(remove_duplicate=False)
        wrappers = [path for path, each in layers if isinstance(each, (DistributedDataParallel, torch.nn.DataParallel))]
        _described[model] = count, {"places": _places(model, units), "aliases": _aliases(model), "wrappers": wrappers}
    return _described[model][1]


def _places(model: torch.nn.Module, units: Sequence[Any]) -> dict[str, Any]:
    places: dict[str, Any] = {}
    for name, parameter in model.named_parameters():
        if isinstance(parameter, DTensor):
            places[name] = None
            with contextlib.suppress(ValueError):
                part = local(parameter)
                places[name] = list(parameter.shape), list(part.offset) if isinstance(part, Part) else [0] * parameter.dim()
    names = {id(parameter): name for name, parameter in model.named_parameters()}
    for unit in units:
        shard = unit._handle.shard_metadata()
        for key, shape, (start, _) in zip(shard.param_names, shard.param_shapes, shard.param_offsets):
            with contextlib.suppress(AttributeError, KeyError):  # without `use_orig_params`, only the flat parameter has a name
                places[names[id(_below(unit.module, key))]] = list(shape), [start]
    return places


def _below(layer: Any, path: str) -> Any:
    for name in path.split("."):
        layer = getattr(layer, name)
    return layer


def _aliases(model: torch.nn.Module) -> dict[str, str]:
    saved = {id(each): name for name, each in reversed([*model.named_parameters(), *model.named_buffers()])}
    every = [*model.named_parameters(remove_duplicate=False), *model.named_buffers(remove_duplicate=False)]
    return {name: saved[id(each)] for name, each in every if saved[id(each)] != name}
