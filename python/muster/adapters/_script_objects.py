"""The state in a script's own objects, which no framework's checkpoint has. It is looked at only when a snapshot is taken."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import torch

from .._objects import copies
from .._objects.constants import Constants
from .._objects.graph import Graph, Roots
from .._objects.ownership import is_scripts
from .._objects.script_state import named

# What ZeRO-3 notes on a layer during a step.
OF_ZERO = ("ds_grads_remaining", "applied_pre_backward_ref_cnt", "pre_bwd_fn", "post_bwd_fn")


class InexactError(Exception):
    """A resume would not continue as this process does. The message follows "because"."""


class ScriptObjects:
    """Each process makes it at the same point, before the script's callbacks begin.

    is_sharded: the framework rewires the layers of `roots.models` in each step, so only those of the script's classes are walked
    further: models that the framework does not save, such as an average
    keeps_results: also a tensor that still belongs to the graph of its step, such as a recurrent state

    doubt: after `state`, a boolean on the GPU that is true if the state lacks a tensor which has changed for the first time
    """

    def __init__(self, roots: Roots, is_sharded: bool, further: Sequence[torch.nn.Module] = (), keeps_results: bool = False) -> None:
        self._keeps_results = keeps_results
        self._parameters = [] if is_sharded else [each for model in roots.models for each in model.parameters()]
        self._further, self._is_sharded = further, is_sharded
        roots = roots._replace(models=[*roots.models, *further])
        self._graph = Graph(_without_wiring(roots) if is_sharded else roots)
        self._constants = Constants()
        self.doubt: torch.Tensor | None = None

    def begun(self) -> None:
        """The callbacks have set their hooks, as they do in each process."""
        for node in self._graph.nodes.values():
            node.rebase()

    def _tensors(self) -> list[torch.Tensor]:
        return [getattr(each, "ds_tensor", each).detach() for model in self._further for each in model.parameters()]

    def _changes(self, may_doubt: bool) -> dict[Any, Any]:
        nodes = self._graph.nodes
        checked = self._constants.check(nodes) if may_doubt else None
        constant, self.doubt = checked or (set(), None)
        changes = {(path, key): value for path, node in nodes.items() if path not in constant for key, value in node.changes(True).items()}
        if may_doubt and not checked:
            self._constants.note(nodes)
        return changes

    def state(self, may_doubt: bool = False) -> dict[str, Any]:
        """may_doubt: the caller drops the state if `doubt` turns out true"""
        changes = self._changes(may_doubt)
        if self._keeps_results:
            changes = {slot: each.detach() if type(each) is torch.Tensor and each.grad_fn else each for slot, each in changes.items()}
        kept = {slot: value for slot, value in changes.items() if not (self._is_sharded and _is_wiring(slot[1], value))}
        copy = copies.Copier(self._graph.paths, reads_gpus=False).copy(kept, reused={})
        if copy.uncopied:
            raise InexactError(f"a resume could not restore {named(copy.uncopied)}; see muster.stateless")
        entries = {slots: copy.large.get(slots, [entry]) for slots, entry in copy.entries.items()}
        return {"entries": entries, "further": self._tensors(), "trainable": [each.requires_grad for each in self._parameters]}

    def load(self, state: Mapping[str, Any]) -> None:
        for parameter, flag in zip(self._parameters, state["trainable"]):
            parameter.requires_grad_(flag)
        for tensor, saved in zip(self._tensors(), state["further"]):
            tensor.copy_(saved)
        for slots in sorted(state["entries"], key=lambda slots: bool(slots[0][1])):  # containers before their iterators
            raw, *large = state["entries"][slots]
            for (path, key), value in zip(slots, copies.values_of(slots, raw, self._graph.objects, large)):
                if path in self._graph.nodes:  # else the script has changed, or only another rank has it
                    self._graph.nodes[path].write(key, value)


def _without_wiring(roots: Roots) -> Roots:
    layers = {f"layer {number} {name}": each for number, model in enumerate(roots.models) for name, each in model.named_modules()}
    own = {name: each for name, each in layers.items() if is_scripts(type(each).__module__)}
    parameters = [each for model in roots.models for each in model.parameters()]
    closed = [*roots.restored, *parameters, *(each for name, each in layers.items() if name not in own)]
    return roots._replace(objects={**roots.objects, **own}, restored=closed)


def _is_wiring(key: Any, value: Any) -> bool:
    """FSDP gives a layer views of its flat parameter."""
    return key in OF_ZERO or (torch.is_tensor(value) and value.grad_fn is not None and value.dim() > 0)


def other_models(model: torch.nn.Module, owners: Sequence[Any], constant: Sequence[Any]) -> list[torch.nn.Module]:
    """The models that the owners hold in addition to the trained one."""
    known, found = {id(each) for each in model.parameters()}, []
    for value in (value for owner in owners for value in getattr(owner, "__dict__", {}).values()):
        own = {id(each) for each in value.parameters()} if isinstance(value, torch.nn.Module) else set()
        if own and not own & known and not any(value is each for each in constant):
            found.append(value)
            known |= own
    return found
