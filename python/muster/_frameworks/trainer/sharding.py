"""Lets Trainer shard the script's model anew in each process group, without a whole copy of its weights."""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable
from typing import Any, Callable

import torch
from accelerate.utils import fsdp_utils
from torch.nn import Module, Parameter

from ..._patching import Patches
from ..._tensors.parts import Part, local, stored
from .support import has_tensor_subclass

Prepare = Callable[[Any, Module], Module]


class Unsharded:
    """A model as it was before FSDP2, of one process through all its groups.

    Accelerate would convert all parameters to float32, and move them to the GPU. So it gets parameters on the meta device, and the
    shards are filled afterwards. This rank's initial shards stay in host memory until `free`, for a recovery that finds no snapshot.
    A tensor subclass, such as torchao's float8 weights, cannot be made anew, so a model that has one stays whole in host memory.
    """

    def __init__(self, model: Module) -> None:
        self._layers = [(layer, type(layer), _copied(vars(layer))) for layer in model.modules()]
        self._initial: dict[tuple[Module, str], torch.Tensor] = {}
        self._whole = [(each, each.detach().cpu()) for each in model.parameters()] if has_tensor_subclass(model) else []
        self._is_new = True
        self._place: tuple[int, int] | None = None  # rank and world size, once the initial weights are cut into shards

    def can_start_over(self, rank: int, world_size: int) -> bool:
        """Whether it has the initial weights for that place."""
        return self._is_new or (bool(self._initial) and self._place in (None, (rank, world_size)))

    def free(self) -> None:
        self._initial = {}

    def shard(self, plain: Prepare, accelerator: Any, model: Module, is_restored: bool) -> Module:
        """Around Accelerate's `fsdp2_prepare_model`.

        is_restored: a restore will overwrite the shards"""
        plugin = accelerator.state.fsdp_plugin
        if plugin.cpu_ram_efficient_loading:
            return self._shard_from_first_rank(plain, accelerator, model, is_restored)
        if self._whole:
            return self._shard_whole(plain, accelerator, model)
        ignored = fsdp_utils.get_parameters_from_modules(plugin.ignored_modules, model, accelerator.device) if plugin.ignored_modules else ()
        if self._is_new:
            self._initial = _tensors(model)
        self._let_go(ignored)
        _replace((layer._parameters for layer in model.modules()), _on_meta, ignored)
        model = _materialize(plain(accelerator, model), accelerator.device)
        if self._place is None:  # the callbacks of a new process see the initial weights even if a restore follows
            self._cut(accelerator.process_index, accelerator.num_processes)
        elif is_restored:
            return model
        for (layer, name), initial in self._initial.items():
            stored(getattr(layer, name)).detach().copy_(initial)
        return model

    def _shard_whole(self, plain: Prepare, accelerator: Any, model: Module) -> Module:
        """Sharding moves the whole parameters to the GPU."""
        try:
            return plain(accelerator, model)
        finally:
            for parameter, initial in self._whole:
                parameter.data = initial

    def _shard_from_first_rank(self, plain: Prepare, accelerator: Any, model: Module, is_restored: bool) -> Module:
        """Accelerate itself uses the meta device, and then sends rank 0's weights."""
        self._let_go(())
        with Patches() as patches:
            if is_restored:
                for layer in model.modules():  # one by one, since Accelerate too keeps only the ties of `tie_weights`
                    _replace([layer._parameters], _on_meta)
                patches.set(fsdp_utils, "fsdp2_load_full_state_dict", lambda _, sharded, *__, **___: _materialize(sharded, accelerator.device))
            return plain(accelerator, model)

    def _let_go(self, ignored: Collection[torch.Tensor]) -> None:
        self._is_new = False
        _replace((attributes["_parameters"] for _, _, attributes in self._layers), _placeholder, ignored)

    def _cut(self, rank: int, world_size: int) -> None:
        shards: dict[int, torch.Tensor] = {}  # tied weights have one
        for (layer, name), whole in self._initial.items():
            tensor = getattr(layer, name)
            if id(tensor) not in shards:
                shards[id(tensor)] = _own_part(whole, tensor).to("cpu", copy=True)
        self._initial = {(layer, name): shards[id(getattr(layer, name))] for layer, name in self._initial}
        self._place = rank, world_size

    def put_back(self) -> None:
        """Returns the layers to their classes and attributes from before FSDP2. Other references to the shards stay valid."""
        from torch.distributed import _composable_state  # probed only if Trainer uses FSDP2

        for layer, kind, attributes in self._layers:
            _composable_state._module_state_mapping.pop(layer, None)
            layer.__class__ = kind
            vars(layer).clear()
            vars(layer).update(_copied(attributes))


def _tensors(model: Module) -> dict[tuple[Module, str], torch.Tensor]:
    held = ((layer, name, each) for layer in model.modules() for name, each in (*layer._parameters.items(), *layer._buffers.items()))
    return {(layer, name): each.detach() for layer, name, each in held if each is not None}


def _replace(tables: Iterable[dict[str, Any]], make: Callable[[torch.Tensor], torch.Tensor], kept: Collection[torch.Tensor] = ()) -> None:
    """Gives layers other parameters, and keeps those tied that were."""
    left_out = {id(None), *map(id, kept)}
    places = [(table, name, each) for table in tables for name, each in table.items() if id(each) not in left_out]
    made: dict[int, Parameter] = {}
    for table, name, former in places:
        if id(former) not in made:
            made[id(former)] = new = Parameter(make(former), former.requires_grad)
            new.__class__ = type(former)  # a script may choose the optimizer's groups by class and attributes
            vars(new).update(vars(former))
        table[name] = made[id(former)]


def _on_meta(like: torch.Tensor) -> torch.Tensor:
    return torch.empty(like.shape, dtype=like.dtype, device="meta")


def _placeholder(like: torch.Tensor) -> torch.Tensor:
    """One element. Accelerate tells an optimizer's parameters apart by their addresses, which the meta device lacks."""
    return torch.zeros((), dtype=like.dtype, device="cpu").expand(like.shape)


def _materialize(model: Module, device: torch.device) -> Module:
    """As `to_empty`, which would also discard the buffers that no state has, such as rotary frequencies."""

    def zeros(tensor: torch.Tensor) -> torch.Tensor:
        if not tensor.is_meta:
            return tensor
        made = torch.empty_like(tensor, device=device)
        stored(made).zero_()
        return made

    return model._apply(zeros)  # type: ignore[no-any-return]


def _own_part(whole: torch.Tensor, sharded: torch.Tensor) -> torch.Tensor:
    part = local(sharded)
    return whole[tuple(slice(at, at + size) for at, size in zip(part.offset, part.tensor.shape))] if isinstance(part, Part) else whole


def _copied(attributes: dict[str, Any]) -> dict[str, Any]:
    """A module keeps its parameters, children and hooks in dicts."""
    return {name: copy.copy(value) if isinstance(value, (dict, set)) else value for name, value in attributes.items()}
