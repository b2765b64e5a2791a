"""The states that torchtitan's checkpointer would save, as each rank stores them."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any, Tuple

import torch

from ..._tensors.parts import DTensor, Part, local
from .. import pieces
from .data import DealtStreams

MODEL, LOADER = "model", "dataloader"

Key = Tuple[Any, ...]  # the path to a value in nested dicts


class TitanState:
    """All ranks call its methods together, between two steps.

    streams, accumulation: the replicas and their steps of gradient accumulation at the first start"""

    def __init__(self, trainer: Any) -> None:
        engine, optim, meshes = trainer.engine, trainer.engine.optim, trainer.engine.parallelism_context
        self._trainer, self.model = trainer, torch.nn.ModuleList(engine.model_parts)
        self._parameters = dict(self.model.named_parameters())  # after a validation, the model lists FSDP's gathered copies
        states = {"train_state": engine, LOADER: trainer.dataloader, "optimizer": optim.optimizers}
        states.update(lr_scheduler=optim.lr_schedulers, ema=optim.ema)
        if trainer.config.checkpointer:  # a subclass may have added its own
            states.update(engine.checkpointer.states)
        self._others = {name: each for name, each in states.items() if name != MODEL and hasattr(each, "load_state_dict")}
        self._replicas = meshes.dp_replicate * meshes.dp_shard
        self.streams, self.accumulation = self._replicas, trainer.gradient_accumulation_steps
        axes = {name: meshes.get_optional_mesh(name) for name in ("dp_replicate", "pp", "tp", "cp")}
        place = tuple(axes[name].get_local_rank() if axes[name] is not None else 0 for name in ("pp", "tp", "cp"))
        self._pieces = pieces.Pieces([] if axes["dp_replicate"] is None else [axes["dp_replicate"].get_group()], place)

    def restored(self) -> list[Any]:
        """Returns the objects whose `state_dict` has all their state. A recipe may add attributes to the engine."""
        return [each for each in self._others.values() if each is not self._trainer.engine]

    def save(self, folder: Path) -> None:
        states = self._state_dicts()
        self._pieces.save(dict(_boxes(states)), {"states": _without_shards(states), "first": (self.streams, self.accumulation)}, folder)

    @torch.no_grad()
    def load(self, folder: Path) -> None:
        states = self._state_dicts()
        frozen = {name: each for name, each in self._parameters.items() if not each.requires_grad}
        rest = self._pieces.load(dict(_boxes(states)), folder, dict(_boxes({MODEL: {"tensors": frozen}})))
        if pieces.is_resized(folder):
            rest["states"][LOADER] = {key: value for each in pieces.rests(folder) for key, value in each["states"][LOADER].items()}
        self.streams, self.accumulation = rest["first"]
        if self.streams != self._replicas or pieces.is_resized(folder):
            self._deal()
        tensors, states = states[MODEL]["tensors"], _filled(states, rest["states"])
        for name, tensor in states[MODEL]["tensors"].items():
            if tensor is not tensors.get(name):
                raise RuntimeError(f"the recipe has changed: {name} has another shape or type")
        for name, state in states[MODEL]["extra"].items():
            self.model.get_submodule(name).set_extra_state(state)
        for name, each in self._others.items():
            each.load_state_dict(states[name])

    def _deal(self) -> None:
        trainer, former = self._trainer, self._trainer.dataloader
        trainer.gradient_accumulation_steps = self.streams * self.accumulation // self._replicas
        count = trainer.gradient_accumulation_steps * trainer.num_pp_microbatches
        replica = int(next(key for key in former.state_dict() if key.startswith("dp_rank_")).rpartition("_")[2])
        each, wanted = self.accumulation * trainer.num_pp_microbatches, range(replica * count, (replica + 1) * count)
        trainer.dataloader = self._others[LOADER] = DealtStreams(trainer, self.streams, each, wanted)
        if trainer.config.checkpointer:
            trainer.engine.checkpointer.states[LOADER] = trainer.dataloader
        former.close()

    def _state_dicts(self) -> dict[str, Any]:
        """The model's own `state_dict` would copy fused weights in order to split them."""
        layers = dict(self.model.named_modules())
        buffers = {
            f"{path}.{name}": buffer
            for path, layer in layers.items()
            for name, buffer in layer.named_buffers(recurse=False)
            if name not in layer._non_persistent_buffers_set
        }
        extra = {path: layer.get_extra_state() for path, layer in layers.items() if _has_extra_state(layer)}
        model = {**self._parameters, **buffers}
        return {MODEL: {"tensors": model, "extra": extra}, **{name: each.state_dict() for name, each in self._others.items()}}


def _has_extra_state(layer: torch.nn.Module) -> bool:
    return type(layer).get_extra_state is not torch.nn.Module.get_extra_state


def _boxes(value: Any, key: Key = ()) -> Iterator[tuple[pieces.Box, torch.Tensor]]:
    if isinstance(value, DTensor):
        own = local(value)
        tensor, offset = (own.tensor, own.offset) if isinstance(own, Part) else (own, (0,) * own.dim())
        yield (key, offset, tuple(tensor.shape)), tensor
    elif type(value) is dict:
        for name, each in value.items():
            yield from _boxes(each, (*key, name))


def _without_shards(value: Any) -> Any:
    if type(value) is dict:
        return {name: _without_shards(each) for name, each in value.items()}
    return None if isinstance(value, DTensor) else value


def _filled(current: Any, saved: Any) -> Any:
    """Returns `saved` with the current shards. Other tensors are copied from the mapped file, into the current ones if they fit."""
    if isinstance(current, DTensor):
        return current
    if type(saved) is dict:
        return {name: _filled(current.get(name) if type(current) is dict else None, each) for name, each in saved.items()}
    if not torch.is_tensor(saved):
        return saved
    fits = torch.is_tensor(current) and (current.shape, current.dtype) == (saved.shape, saved.dtype)
    return current.copy_(saved) if fits else saved.to(getattr(current, "device", "cpu"), copy=True)
