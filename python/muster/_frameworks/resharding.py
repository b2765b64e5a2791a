"""Loads the shards that another number of ranks has saved, for a model under DDP or under FSDP2 over all ranks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from .._snapshots.folder import Folder
from .._state import ddp_ignored
from .._tensors.parts import DTensor, stored
from . import shards


class ReshardingError(Exception):
    """The message follows "because"."""


def obstacle(model: torch.nn.Module, optimizers: Sequence[Any]) -> str | None:
    """Returns why the ranks' tensors are not known to be replicas, or consecutive parts of one tensor."""
    wrappers = [each for each in model.modules() if isinstance(each, DistributedDataParallel) and not ddp_ignored.trained(each.module)]
    replicated = {id(parameter) for each in wrappers if each.process_group.size() == _size() for parameter in each.parameters()}
    names = {id(parameter): name.partition(".")[2] for name, parameter in model.named_parameters()}
    trained = [each for optimizer in optimizers for group in optimizer.param_groups for each in group["params"] if each.requires_grad]
    for parameter in (*trained, *(each for each in model.parameters() if isinstance(each, DTensor))):
        is_sharded = isinstance(parameter, DTensor) and parameter.device_mesh.mesh.tolist() == list(range(_size()))
        if not (is_sharded or id(parameter) in replicated or _size() == 1):
            return f"`{names.get(id(parameter), 'a parameter')}` is neither under DDP nor under FSDP2 over all ranks"
    return None


def _size() -> int:
    return dist.get_world_size() if dist.is_initialized() else 1


def _rank() -> int:
    return dist.get_rank() if dist.is_initialized() else 0


def load(model: torch.nn.Module, optimizers: Sequence[Any], folder: Folder, former_size: int) -> list[str]:
    """Called by all ranks, each of which can read all files. Works as `shards.load`; raises ReshardingError before any change."""
    files = [shards.read(folder, each) for each in range(former_size)]
    parameters, first = shards.saved_parameters(model, ()), files[0]
    entries = {}
    for name in first["writers"]:
        held = [each["parameters"][name] for each in files if name in each["parameters"]]
        states = _joined([each["states"] for each in held], name)
        entries[name] = {"weights": _weights([each["weights"] for each in held], parameters.get(name)), "states": states}
    own = {**files[_rank() % former_size], "writers": dict.fromkeys(entries, _rank()), "parameters": entries}
    own["optimizers"] = _joined([each["optimizers"] for each in files], "the optimizer")
    return shards.put(model, optimizers, {_rank(): own}, ())


def _weights(parts: list[torch.Tensor], parameter: Any) -> torch.Tensor:
    """Parts that do not add up stay as they are, and the load then names the parameter."""
    dim = getattr(parameter.placements[0], "dim", None) if isinstance(parameter, DTensor) else None
    return parts[0] if dim is None or sum(each.shape[dim] for each in parts) != parameter.shape[dim] else _own_part(parts, dim)


def _own_part(parts: list[torch.Tensor], dim: int) -> torch.Tensor:
    """Returns this rank's chunk of the concatenated parts, and reads only that chunk."""
    size = -(-sum(each.shape[dim] for each in parts) // _size())
    start, pieces = _rank() * size, []
    for part in parts:
        length = part.shape[dim]
        first, last = min(max(start, 0), length), min(max(start + size, 0), length)
        pieces.append(part.narrow(dim, first, last - first))
        start -= length
    return torch.cat(pieces, dim)


def _joined(values: list[Any], name: str) -> Any:
    """values: one state as each former rank has saved it"""
    first = values[0]
    if shards.is_stored(first):
        return _tensor(values, name)
    if isinstance(first, dict):
        if any(each.keys() != first.keys() for each in values):
            raise ReshardingError(f"the ranks have different parts of the state of {name}")
        return {key: _joined([each[key] for each in values], name) for key in first}
    return [_joined(list(each), name) for each in zip(*values)] if type(first) is list else first


def _tensor(values: list[Any], name: str) -> Any:
    mark, tensor, device, layout = values[0]
    if layout is None:
        if any(each[1].shape != tensor.shape for each in values):
            raise ReshardingError(f"the ranks have different parts of the state of {name}")
        return values[0]
    _, placements, shape, stride = layout
    if len(placements) != 1 or placements[0].is_partial():
        raise ReshardingError(f"the state of {name} was not sharded by FSDP2 alone")
    own = stored(tensor) if placements[0].is_replicate() else _own_part([each[1] for each in values], placements[0].dim)
    return mark, own, device, (repr(list(range(_size()))), placements, shape, stride)
