"""The state in a script's own objects, which no framework's checkpoint has. It is looked at only when a snapshot is taken."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import torch

from .._objects import copies
from .._objects.constants import Constants
from .._objects.graph import Graph, Roots
from .._objects.late_folders import LateFolders
from .._objects.nodes import Attributes, RandomState
from .._objects.ownership import PLAIN, is_scripts
from .._objects.script_state import load_on_trial, named
from .._objects.sweep import Slot
from .._objects.trial import Trial

# What ZeRO-3 notes on a layer during a step.
OF_ZERO = ("ds_grads_remaining", "applied_pre_backward_ref_cnt", "pre_bwd_fn", "post_bwd_fn")


class InexactError(Exception):
    """A resume would not continue as this process does. The message follows "because"."""


class ScriptObjects:
    """Each process makes it at the same point, before the script's callbacks begin.

    is_sharded: the framework rewires the layers of `roots.models` in each step, so only those of the script's classes are walked
    further: models that the framework does not save, such as an average
    keeps_results: also a tensor that still belongs to the graph of its step, such as a recurrent state

    collect: moves what the adapter keeps elsewhere into the roots, as its save does
    doubt: after `state`, a boolean on the GPU that is true if the state lacks a tensor which has changed for the first time
    """

    def __init__(self, roots: Roots, is_sharded: bool, further: Sequence[torch.nn.Module] = (), keeps_results: bool = False) -> None:
        self._keeps_results = keeps_results
        self._parameters = [] if is_sharded else [each for model in roots.models for each in model.parameters()]
        self._further, self._is_sharded = further, is_sharded
        roots = roots._replace(models=[*roots.models, *further])
        self.graph = Graph(_without_wiring(roots) if is_sharded else roots)
        self._constants, self._folders = Constants(), LateFolders(self.graph.nodes, roots.held)
        self._written: set[Slot] = set()
        self.collect: Callable[[], object] = lambda: None
        self.doubt: torch.Tensor | None = None

    def refer_to_parameters(self) -> None:
        """A variable that holds a parameter then gets that parameter back, and not a copy."""
        for number, model in enumerate(self.graph.models if self._keeps_results else ()):
            for name, parameter in model.named_parameters():
                if id(parameter) not in self.graph.paths:
                    self.graph.note(f"<model {number}>.{name}", parameter)

    def begun(self) -> None:
        """The callbacks have set their hooks, as they do in each process."""
        for node in self.graph.nodes.values():
            node.rebase()

    def _tensors(self) -> list[torch.Tensor]:
        return [getattr(each, "ds_tensor", each).detach() for model in self._further for each in model.parameters()]

    def _changes(self, may_doubt: bool) -> dict[Any, Any]:
        nodes = self.graph.nodes
        checked = self._constants.check(nodes) if may_doubt else None
        constant, self.doubt = checked or (set(), None)
        changes = {(path, key): value for path, node in nodes.items() if path not in constant for key, value in node.changes(True).items()}
        if may_doubt and not checked:
            self._constants.note(nodes)
        return changes

    def _plain_changes(self) -> dict[Any, Any]:
        """As `_changes`, without a look that may take long."""
        return {(path, key): value for path, node in self.graph.nodes.items() for key, value in node.changes(False).items()}

    def _entries(self, changes: Mapping[Any, Any], trial: Trial | None) -> dict[Any, Any]:
        if self._keeps_results:
            changes = {slot: each.detach() if type(each) is torch.Tensor and each.grad_fn else each for slot, each in changes.items()}
        kept = {slot: value for slot, value in changes.items() if not (self._is_sharded and _is_wiring(slot[1], value))}
        copier = copies.Copier(self.graph.paths, reads_gpus=False)
        copy = copier.copy(kept, reused={})
        if copy.uncopied:
            raise InexactError(f"a resume could not restore {named(copy.uncopied)}; see muster.stateless")
        if trial:
            load_on_trial(trial, copier, copy, self.graph)
        return {slots: copy.large.get(slots, [entry]) for slots, entry in copy.entries.items()}

    def state(self, may_doubt: bool = False, trial: Trial | None = None) -> dict[str, Any]:
        """may_doubt: the caller drops the state if `doubt` turns out true"""
        changes = self._changes(may_doubt)
        tensors = {"further": self._tensors(), "trainable": [each.requires_grad for each in self._parameters]}
        return {"entries": self._entries(changes, trial), "folders": self._folders.made(changes), **tensors}

    def entries(self, trial: Trial | None = None) -> dict[Any, Any]:
        """Returns the changed objects alone, at any point of the training. Large arrays are not copied, and may change further."""
        self.collect()
        return self._entries(self._plain_changes(), trial)

    def load(self, state: Mapping[str, Any]) -> None:
        for parameter, flag in zip(self._parameters, state["trainable"]):
            parameter.requires_grad_(flag)
        for tensor, saved in zip(self._tensors(), state["further"]):
            tensor.copy_(saved)
        self.load_entries(state["entries"])
        self._folders.make(state.get("folders", ()))

    def load_entries(self, entries: Mapping[Any, Any], data: Any = None) -> None:
        """data: is about to be read again, so its own attributes and all random number generators keep their values"""
        nodes, spared = self.graph.nodes, f"{self.graph.paths.get(id(data))}."
        for slots in sorted(entries, key=lambda slots: bool(slots[0][1])):  # containers before their iterators
            raw, *large = entries[slots]
            try:
                values = copies.values_of(slots, raw, self.graph.objects, large)
            except Exception as error:  # the script's `__setstate__` may raise anything
                raise InexactError(f"{named(slots)} cannot be loaded: {error!r:.200}") from error
            for (path, key), value in zip(slots, values):
                is_spared = data is not None and (path.startswith(spared) or isinstance(nodes.get(path), RandomState))
                if path in nodes and not is_spared:  # else the script has changed, or only another rank has it
                    nodes[path].write(key, value)
                    self._written.add((path, key))

    def revert_others(self, entries: Mapping[Any, Any]) -> None:
        """Undoes what an earlier load, or the script's code since then, has done to slots that had their first values in `entries`."""
        saved = {slot for slots in entries for slot in slots}
        for (path, key), value in self._plain_changes().items():
            node = self.graph.nodes[path]
            if (path, key) not in saved and ((path, key) in self._written or (isinstance(node, Attributes) and type(value) in PLAIN)):
                with contextlib.suppress(LookupError):
                    node.revert(key)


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
