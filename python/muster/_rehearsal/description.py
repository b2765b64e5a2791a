"""Describes a step by short texts that are equal in two processes if the step is."""

from __future__ import annotations

import os
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import FrameType
from typing import Any

import torch

from .._objects import arrays
from .._objects.graph import Graph
from .._objects.nodes import Content
from .._objects.ownership import PLAIN, is_scripts
from .._objects.script_state import named
from .._patching import LASTING
from .._position.draws import Draws
from .._position.fetches import fetches
from .._state.digest import digest
from .._tensors.parts import stored

TEXT_MAX = 40


class Describer:
    """Sees the backward passes and the updates of all optimizers."""

    def __init__(self) -> None:
        self._losses: list[torch.Tensor] = []
        self._line = ""
        self._updated: list[tuple[int, str, str]] = []  # a parameter's address, its name in its optimizer, and its digest
        sys.modules["torch.optim.optimizer"].register_optimizer_step_post_hook(self._after_update)
        LASTING.wrap(torch.autograd, "backward", self._backward)

    def _backward(self, plain: Callable[..., Any], tensors: Any, *more: Any, **named_arguments: Any) -> Any:
        if self._updated:  # left by a step that was not reported, such as a process's first step
            self._losses, self._updated = [], []
        if torch.is_tensor(tensors) and tensors.numel() == 1:
            self._losses.append(stored(tensors).detach().clone())
            self._line = next((f"{os.path.basename(each.f_code.co_filename)}:{each.f_lineno}" for each in _script_frames()), "")
        return plain(tensors, *more, **named_arguments)

    def _after_update(self, optimizer: Any, *_: Any) -> None:
        parameters = [each for group in optimizer.param_groups for each in group["params"]]
        self._updated += [(id(each), f"number {at} of {type(optimizer).__name__}", _of_tensor(each)) for at, each in enumerate(parameters)]

    def describe(self, graph: Graph | None, registered: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the fields of the Java record `RehearsedStep`."""
        models = list(graph.models) if graph else [each for each in registered.values() if isinstance(each, torch.nn.Module)]
        names = {id(each): f"`{name}`" for model in models for name, each in model.named_parameters()}
        weights: dict[str, str] = {}
        for address, number, text in self._updated:
            weights[names.get(address, number)] = weights.get(names.get(address, number), "") + text
        loss = sum(float(each) for each in self._losses)
        self._losses, self._updated = [], []
        objects = {**dict(_untrained(models)), **dict(_changes(graph)), **dict(_registered(registered))}
        inputs = {"batch": repr(fetches.newest.fields), "random": digest(Draws(None).take()).hex()}
        return {"line": self._line, "loss": repr(loss), **inputs, "variables": dict(_variables()), "weights": weights, "objects": objects}


def _script_frames() -> list[FrameType]:
    return [frame for frame, _ in traceback.walk_stack(sys._getframe()) if is_scripts(frame.f_globals.get("__name__"))]


def _variables() -> Iterator[tuple[str, str]]:
    for frame in _script_frames():
        prefix = "" if frame.f_locals is frame.f_globals else f"{frame.f_code.co_name}()."
        yield from ((f"`{prefix}{name}`", _text(each)) for name, each in dict(frame.f_locals).items() if type(each) in PLAIN)


def _untrained(models: Iterable[torch.nn.Module]) -> Iterator[tuple[str, str]]:
    """Yields the tensors that no optimizer trains, such as a moving average, or the statistics of a normalization."""
    for number, model in enumerate(models):
        for path, layer in model.named_modules():
            frozen = {name: each for name, each in layer.named_parameters(recurse=False) if not each.requires_grad}
            buffers = {name: each for name, each in layer.named_buffers(recurse=False) if name not in layer._non_persistent_buffers_set}
            for name, tensor in {**frozen, **buffers}.items():
                yield f"`{f'{path}.{name}'.lstrip('.')}` of model {number} ({type(model).__name__})", _of_tensor(tensor)


def _changes(graph: Graph | None) -> Iterator[tuple[str, str]]:
    for path, node in graph.nodes.items() if graph else ():
        for key, value in () if path == "<>." else node.changes(True).items():  # "<>." holds variables only during a snapshot
            yield named([(path, key)]), _text(value.entries if type(value) is Content else value)


def _registered(objects: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    own = {name: each for name, each in objects.items() if not (name.startswith("muster.") or isinstance(each, torch.nn.Module))}
    yield from ((f"`{name}`", _text(each.state_dict())) for name, each in own.items() if is_scripts(type(each).__module__))


def _text(value: Any) -> str:
    return repr(value) if type(value) in PLAIN and len(repr(value)) <= TEXT_MAX else f"#{digest(value).hex()[:12]}"


def _of_tensor(tensor: Any) -> str:
    """ZeRO-3 keeps a parameter's shard beside it."""
    own = stored(getattr(tensor, "ds_tensor", tensor)).detach()
    return f"{arrays.fingerprint(own):08x}" if arrays.is_array(own) and own.untyped_storage().nbytes() else ""
