"""The weights and optimizer state of a model under FSDP1, FSDP2 or DDP, as each rank stores them.

FSDP's own state dicts gather the model, or at least copy each shard. A snapshot usually resumes on the same number of ranks, so it
does neither. Ranks that hold the same shards, as under HSDP, each save a part of those shards.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any, Sequence

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from .._private_names import missing
from .._private_names.torch import FLAT_PARAMETERS
from .._snapshots.folder import Folder
from .._state import additions, ddp_ignored, extra_states, loading
from .._tensors.parts import DTensor, stored
from . import shard_names

Ranks = Sequence[int]

TENSOR = "muster.tensor"  # begins the tuple that stands for a tensor in an optimizer's state


class OtherTensorsError(RuntimeError):
    """differences: each entry begins with the name of a parameter"""

    def __init__(self, differences: list[str]) -> None:
        super().__init__(f"the model or its sharding has changed: {additions.in_words(differences)}")
        self.differences = differences


def obstacle() -> str | None:
    return missing("torch", FLAT_PARAMETERS)


def has_flat_parameters(model: torch.nn.Module) -> bool:
    """True under FSDP1, whose layers hold views of flat parameters."""
    return bool(_units(model))


def are_in(folder: Folder) -> bool:
    """Snapshots of earlier releases have the framework's own files instead."""
    return (folder.path / file_of(0)).exists()


def save(
    model: torch.nn.Module, optimizers: Sequence[Any], folder: Path, of_each_rank: Sequence[Any] = (), left_out: Collection[int] = ()
) -> None:
    """Called by all ranks, between two steps. It runs no collective, and copies no tensor.

    of_each_rank: optimizers whose state may differ between the ranks that have the same parameter
    left_out: the addresses of parameters that the caller saves"""
    state = state_of(model, optimizers, of_each_rank, left_out)
    torch.save({**state, **shard_names.describe(model, _units(model))}, folder / file_of(_rank()))


def state_of(
    model: torch.nn.Module, optimizers: Sequence[Any], of_each_rank: Sequence[Any] = (), left_out: Collection[int] = (), is_alone: bool = False
) -> dict[str, Any]:
    """Returns what `save` writes.

    is_alone: include all the state that this rank needs, for `load_alone`"""
    _reshard(model)
    rank, parameters = _rank(), saved_parameters(model, left_out)
    writers = dict.fromkeys(parameters, rank) if is_alone else _writers(model, parameters)
    entries = {name: {"weights": stored(each).detach(), "states": {}} for name, each in parameters.items() if writers[name] == rank}
    names, optimizer_states = {id(each): name for name, each in parameters.items()}, []
    for number, optimizer in enumerate(optimizers):
        state = mapped(optimizer.state_dict(), torch.is_tensor, _as_stored)
        for key, parameter in () if optimizer in of_each_rank else _keyed_parameters(optimizer, state):
            if id(parameter) in names and key in state["state"]:
                of_parameter = state["state"].pop(key)
                if names[id(parameter)] in entries:
                    entries[names[id(parameter)]]["states"][number, key] = of_parameter
        optimizer_states.append(state)
    extra = {name: layer.get_extra_state() for name, layer in model.named_modules() if _has_extra_state(layer)}
    return {"writers": writers, "parameters": entries, "optimizers": optimizer_states, "buffers": _buffers(model), "extra": extra}


def load(model: torch.nn.Module, optimizers: Sequence[Any], folder: Folder, left_out: Collection[int] = ()) -> list[str]:
    """Called by all ranks. Returns the names of the frozen parameters that the script has added since."""
    own = read(folder, _rank())
    was_in_memory = folder.is_in_memory(file_of(_rank()))
    others = set(own["writers"].values()) - {_rank()}
    folder.fetch([file_of(each) for each in others])
    if was_in_memory and not folder.is_in_memory(file_of(_rank())):
        own = read(folder, _rank())
    return put(model, optimizers, {_rank(): own, **{each: read(folder, each) for each in others}}, left_out)


def load_alone(model: torch.nn.Module, optimizers: Sequence[Any], saved: dict[str, Any], left_out: Collection[int]) -> None:
    """The inverse of `state_of` with `is_alone`."""
    put(model, optimizers, {_rank(): saved}, left_out)


@extra_states.trusted()
def put(model: torch.nn.Module, optimizers: Sequence[Any], files: dict[int, Any], left_out: Collection[int]) -> list[str]:
    """As `load`.

    files: what the ranks have saved, by rank"""
    for handle in _handles(model):
        handle.reshard(False)  # Accelerate has converted the flat parameter, and FSDP would write the former views back into it
    _reshard(model)
    own, parameters = files[_rank()], saved_parameters(model, left_out)
    entries = {name: files[writer]["parameters"][name] for name, writer in own["writers"].items()}
    added = _admit(model, optimizers, [name for name in parameters if name not in entries])
    wanted = {name: stored(each).shape for name, each in parameters.items() if name not in added}
    _check({name: each["weights"].shape for name, each in entries.items()}, wanted)
    with torch.no_grad():
        for name, entry in entries.items():
            stored(parameters[name]).copy_(entry["weights"])
            for (number, key), state in entry["states"].items():
                own["optimizers"][number]["state"][key] = state
        _load_buffers(model, own["buffers"])
    for name, state in own["extra"].items():
        model.get_submodule(name).set_extra_state(state)
    meshes = {ranks_of(each): each.device_mesh for each in model.parameters() if isinstance(each, DTensor)}
    for optimizer, state in zip(optimizers, own["optimizers"]):
        loading.give(optimizer, additions.widened(optimizer, mapped(state, is_stored, lambda each: _as_tensor(each, meshes))))
    return added


def _admit(model: torch.nn.Module, optimizers: Sequence[Any], names: list[str]) -> list[str]:
    """Returns these parameters if training does not change any of them, and none otherwise."""
    held = {id(each) for optimizer in optimizers for group in optimizer.param_groups for each in group["params"]} if names else set()
    added = {id(model.get_submodule(name.rpartition(".")[0])) for name in names}
    # A loop's variables may lead to a layer twice, as to a model and to its DDP wrapper.
    layers = [(path, layer) for path, layer in model.named_modules(remove_duplicate=False) if id(layer) in added]
    new = {id(each) for name, each in model.named_parameters() if name in names}
    aliases = [name for path, layer in layers for name, each in layer.named_parameters(path, recurse=False) if id(each) in new]
    buffers = [name for path, layer in layers if path for name, _ in layer.named_buffers(path)]
    return names if additions.admit(model, {*names, *aliases, *buffers}, lambda each: each.requires_grad and id(each) in held) else []


def is_adapted(model: Any, name: str, parameter: torch.Tensor) -> bool:
    """False for the frozen base of a model with PEFT's adapters, which the script loads again."""
    adapters = set(getattr(model, "peft_config", ()))
    return not adapters or parameter.requires_grad or bool(adapters & set(name.split(".")))


def _rank() -> int:
    return dist.get_rank() if dist.is_initialized() else 0


def file_of(rank: int) -> str:
    return f"muster/shards-{rank}.pt"


def read(folder: Folder, rank: int) -> Any:
    return torch.load(folder.path / file_of(rank), map_location="cpu", weights_only=False, mmap=True)


def _check(saved: dict[str, Any], wanted: dict[str, Any]) -> None:
    def shape(shapes: dict[str, Any], name: str) -> str:
        return str(list(shapes[name])) if name in shapes else "absent"

    differing = [name for name in {**saved, **wanted} if saved.get(name) != wanted.get(name)]
    if differing:
        raise OtherTensorsError([f"{name} (was {shape(saved, name)}, is {shape(wanted, name)})" for name in differing])


# ---- the model


def _units(model: torch.nn.Module) -> list[Any]:
    """Returns the model's FSDP1 units. Asking for the roots sets up the units that have not run yet."""
    from torch.distributed.fsdp import FullyShardedDataParallel

    FullyShardedDataParallel.fsdp_modules(model, root_only=True)
    return [each for each in FullyShardedDataParallel.fsdp_modules(model) if each._handle]


def _handles(model: torch.nn.Module) -> list[Any]:
    return [each._handle for each in _units(model)]


def _reshard(model: torch.nn.Module) -> None:
    """An evaluation leaves some layers gathered, and the next step would compute with those copies."""
    for handle in _handles(model):
        if handle.uses_sharded_strategy and not handle.needs_unshard():
            handle.reshard(True)
    layers: list[Any] = [each for each in model.modules() if isinstance(each, getattr(dist.fsdp, "FSDPModule", ()))]
    for layer in layers:
        layer.reshard()


def saved_parameters(model: torch.nn.Module, left_out: Collection[int]) -> dict[str, torch.Tensor]:
    return {name: each for name, each in model.named_parameters() if id(each) not in left_out and is_adapted(model, name, each)}


def _writers(model: torch.nn.Module, parameters: dict[str, torch.Tensor]) -> dict[str, int]:
    """Maps each parameter to the rank that saves this rank's shard of it. Views of one flat parameter stay together, since a file has
    whole storages."""
    flat = {_memory(unit._handle.flat_param): _replicas_of_unit(unit) for unit in _units(model)}
    of_ddp = _replicas_under_ddp(model)
    chosen: dict[int, int] = {}  # by flat parameter
    burdens: dict[int, int] = collections.Counter()
    writers = dict.fromkeys(parameters, _rank())
    for name, parameter in parameters.items():
        memory = _memory(parameter) if flat and parameter.numel() else None
        replicas = flat.get(memory, ()) if memory else of_ddp.get(id(parameter)) or _replicas_on_mesh(parameter)
        if replicas:
            lightest = min(replicas, key=burdens.__getitem__)
            writers[name] = chosen.setdefault(memory, lightest) if memory else lightest
            burdens[writers[name]] += stored(parameter).numel()
    return writers


def _memory(tensor: torch.Tensor) -> int:
    return int(tensor.untyped_storage().data_ptr())


def _replicas_of_unit(unit: Any) -> Ranks:
    group = unit.process_group if unit.sharding_strategy.name == "NO_SHARD" else getattr(unit, "_inter_node_pg", None)
    return dist.get_process_group_ranks(group) if group else ()


def _replicas_under_ddp(model: torch.nn.Module) -> dict[int, Ranks]:
    """Maps a parameter's address to its replicas. Where DDP ignores a trained parameter, clipping makes all parameters differ."""
    wrappers = [each for each in model.modules() if isinstance(each, DistributedDataParallel) and not ddp_ignored.trained(each.module)]
    groups = [(each, dist.get_process_group_ranks(each.process_group)) for each in wrappers]
    return {id(parameter): ranks for each, ranks in groups for parameter in each.parameters() if parameter.requires_grad}


def _replicas_on_mesh(parameter: Any) -> Ranks:
    is_hybrid = isinstance(parameter, DTensor) and parameter.device_mesh.ndim > 1 and parameter.placements[0].is_replicate()
    return dist.get_process_group_ranks(parameter.device_mesh.get_group(0)) if is_hybrid else ()


def _buffers(model: torch.nn.Module) -> dict[tuple[str, str], torch.Tensor]:
    """FSDP does not synchronize buffers, so each rank has its own."""
    return {
        (path, name): stored(buffer).detach()
        for path, layer in model.named_modules()
        for name, buffer in layer._buffers.items()
        if buffer is not None and name not in layer._non_persistent_buffers_set
    }


def _load_buffers(model: torch.nn.Module, saved: dict[tuple[str, str], torch.Tensor]) -> None:
    device = stored(next(model.parameters())).device
    for (path, name), value in saved.items():
        buffers = model.get_submodule(path)._buffers
        buffer = stored(buffers.get(name))
        if buffer is not None and buffer.shape == value.shape:
            buffer.copy_(value)
        else:  # training has resized it
            buffers[name] = value.to(device if buffer is None else buffer.device, copy=True)


def _has_extra_state(layer: torch.nn.Module) -> bool:
    return type(layer).get_extra_state is not torch.nn.Module.get_extra_state


# ---- optimizers


def _keyed_parameters(optimizer: Any, state: dict[str, Any]) -> list[tuple[Any, torch.Tensor]]:
    """Empty if the optimizer has a state dict of its own design."""
    groups = zip(state.get("param_groups", ()), optimizer.param_groups) if "state" in state else ()
    return [pair for saved, group in groups for pair in zip(saved.get("params", ()), group["params"])]


def mapped(value: Any, is_leaf: Callable[[Any], bool], change: Callable[[Any], Any]) -> Any:
    if is_leaf(value):
        return change(value)
    if isinstance(value, dict):
        return {key: mapped(each, is_leaf, change) for key, each in value.items()}
    return type(value)(mapped(each, is_leaf, change) for each in value) if type(value) in (list, tuple) else value


def _as_stored(tensor: Any) -> tuple[Any, ...]:
    """A DTensor itself would be pickled with the names of its process groups."""
    layout = (ranks_of(tensor), tensor.placements, tensor.shape, tensor.stride()) if isinstance(tensor, DTensor) else None
    return TENSOR, stored(tensor).detach(), stored(tensor).device.type, layout


def is_stored(value: Any) -> bool:
    return type(value) is tuple and bool(value) and isinstance(value[0], str) and value[0] == TENSOR


def _as_tensor(saved: tuple[Any, ...], meshes: dict[str, Any]) -> Any:
    _, in_file, device, layout = saved
    tensor = in_file.to(device, copy=True)
    if layout is None:
        return tensor
    ranks, placements, shape, stride = layout
    return DTensor.from_local(tensor, meshes[ranks], placements, shape=shape, stride=stride).to(tensor.device)


def ranks_of(tensor: Any) -> str:
    return repr(tensor.device_mesh.mesh.tolist())
