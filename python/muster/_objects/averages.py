"""Names the tensors of further models than the trained one, such as a moving average, for `muster checkpoints export`.

The results refer to memory that the same record has anyway, and `torch.save` writes each storage once.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Dict

import torch

from .graph import Graph
from .sweep import Slot

Tensors = Dict[str, torch.Tensor]


def of_modules(modules: Mapping[str, torch.nn.Module]) -> dict[str, Tensors]:
    """Leaves out the modules of which a rank has only shards."""
    whole = {name: each for name, each in modules.items() if _is_whole(each)}
    return {name: {key: each for key, each in model.state_dict().items() if torch.is_tensor(each)} for name, model in whole.items()}


def _is_whole(model: torch.nn.Module) -> bool:
    is_plain = all(type(each) is torch.nn.Parameter and not hasattr(each, "ds_tensor") for each in model.parameters())
    return is_plain and not any(type(each).__name__ == "FullyShardedDataParallel" for each in model.modules())


def in_containers(graph: Graph, changed: Iterable[Slot]) -> dict[str, Tensors]:
    """Returns the changed dicts and lists that have a tensor for each trained parameter of a model."""
    paths = {each for path, key in changed if not key for each in (path, path.rpartition("[")[0])}
    found = {}
    for path in sorted(paths):
        held = graph.objects.get(path)
        values = list(held.values()) if isinstance(held, dict) else held if type(held) is list else []
        if values and all(type(each) in (torch.Tensor, torch.nn.Parameter) and each.grad_fn is None for each in values):
            named = next(filter(None, (_named(model, held) for model in graph.models)), None)
            found.update({re.sub(r"^(__main__|<>)\.|[<>~]|\w+\(\)\.", "", path): named} if named else {})
    return found


def _named(model: torch.nn.Module, held: Any) -> Tensors | None:
    every = dict(torch.nn.Module.named_parameters(model))
    for parameters in (every, {name: each for name, each in every.items() if each.requires_grad}):
        named = dict(held) if isinstance(held, dict) else dict(zip(parameters, held)) if len(held) == len(parameters) else {}
        if parameters and all(name in named and named[name].shape == each.shape and named[name] is not each for name, each in parameters.items()):
            return {name: each.detach() for name, each in named.items()}
    return None
