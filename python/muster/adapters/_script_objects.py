"""The state in a script's own objects, which no framework's checkpoint has. It is looked at only when a snapshot is taken."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from typing import Any, Dict, Mapping

import torch

from .._objects import averages, copies, edited
from .._objects.constants import Constants
from .._objects.graph import Graph, Roots
from .._objects.late_folders import LateFolders
from .._objects.load_check import LoadCheck
from .._objects.nodes import Attributes, RandomState
from .._objects.ownership import PLAIN, is_scripts
from .._objects.script_state import begin_load_check, named
from .._objects.sweep import Slot
from .._objects.walker import unused
from .._state import additions
from .._tensors.skeleton import leaves

# What ZeRO-3 notes on a layer during a step.
OF_ZERO = ("ds_grads_remaining", "applied_pre_backward_ref_cnt", "pre_bwd_fn", "post_bwd_fn")


Models = Mapping[str, torch.nn.Module]


class InexactError(Exception):
    """A resume would not continue as this process does. The message follows "because"."""


class MisfitError(InexactError):
    """The script was edited in a way that touches its saved state, so an older state would not fit either."""


class ScriptObjects:
    """Each process makes this object at the same point, before the script's callbacks begin.

    is_sharded: the framework rewires the layers of `roots.models` in each step, so only layers of the script's classes are walked
    further: by name, models that the framework does not save, such as an average
    keeps_results: also keep a tensor that still belongs to the graph of its step, such as a recurrent state

    collect: moves what the adapter keeps elsewhere into the roots, as its save does
    lacks: whether the script no longer has a slot of what the adapter collects
    spares_generators: a load leaves random number generators alone, since the saved state is another rank's
    doubt: after `state`, a boolean on the GPU that is true if the state lacks a tensor which has changed for the first time
    """

    def __init__(self, roots: Roots, is_sharded: bool, further: Models | None = None, keeps_results: bool = False) -> None:
        self._keeps_results = keeps_results
        self._parameters = [] if is_sharded else [each for model in roots.models for each in model.parameters()]
        self._further, self._is_sharded = further or {}, is_sharded
        roots = roots._replace(models=[*roots.models, *self._further.values()])
        self.graph = Graph(_without_wiring(roots) if is_sharded else roots)
        self._constants, self._folders = Constants(), LateFolders(self.graph.nodes, roots.held)
        self._written: set[Slot] = set()
        self.collect: Callable[[], object] = lambda: None
        self.lacks: Callable[[Slot], bool] = lambda slot: False
        self._names: dict[str, str] = {}  # the new names of the classes and variables that the user has renamed
        self.spares_generators = False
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
        return [getattr(each, "ds_tensor", each).detach() for model in self._further.values() for each in model.parameters()]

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

    def _entries(self, changes: Mapping[Any, Any], check: LoadCheck | None) -> dict[Any, Any]:
        if self._keeps_results:
            changes = {slot: each.detach() if type(each) is torch.Tensor and each.grad_fn else each for slot, each in changes.items()}
        kept = {slot: value for slot, value in changes.items() if not (self._is_sharded and _is_wiring(slot[1], value))}
        copier = copies.Copier(self.graph.paths, reads_gpus=False)
        copy = copier.copy(kept, reused={})
        if copy.uncopied:
            raise InexactError(f"a resume could not restore {named(copy.uncopied)}; see muster.stateless")
        if check:
            begin_load_check(check, copier, copy, self.graph)
        return {slots: copy.large.get(slots, [entry]) for slots, entry in copy.entries.items()}

    def state(self, may_doubt: bool = False, check: LoadCheck | None = None) -> dict[str, Any]:
        """may_doubt: the caller drops the state if `doubt` turns out true"""
        changes = self._changes(may_doubt)
        tensors: dict[str, Any] = {"further": self._tensors(), "trainable": [each.requires_grad for each in self._parameters]}
        models = {**averages.in_containers(self.graph, changes), **averages.of_modules(self._further)}
        tensors.update(models=models, modules=list(self._further), firsts=edited.first_values(self.graph.nodes, changes))
        return {"entries": self._entries(changes, check), "folders": self._folders.made(changes), **tensors}

    def entries(self, check: LoadCheck | None = None) -> dict[Any, Any]:
        """Returns the changed objects alone, at any point of the training. Large arrays are not copied, and may change further."""
        self.collect()
        return self._entries(self._plain_changes(), check)

    def load(self, state: Mapping[str, Any]) -> None:
        additions.load_trainable(self._parameters, state["trainable"])
        for tensor, saved in self._paired(state):
            tensor.copy_(saved)
        self.load_entries(state["entries"])
        self._folders.make(state.get("folders", ()))

    def _paired(self, state: Mapping[str, Any]) -> list[tuple[torch.Tensor, torch.Tensor]]:
        """Returns the parameters of the further models with their saved values. The script may have added models or layers."""
        own, saved, models = self._tensors(), state["further"], state.get("models", {})
        if [each.shape for each in own] == [each.shape for each in saved]:
            return list(zip(own, saved))
        pairs, lacking = [], [] if state.get("modules") or not saved else ["the models beside the trained one"]
        for name, tensors in ((name, each) for name, each in models.items() if name in state.get("modules", ())):
            now = self._further[name].state_dict() if name in self._further else {}
            lacking += [f"{name}.{key}" for key, each in tensors.items() if key not in now or now[key].shape != each.shape]
            pairs += [(now[key], each) for key, each in tensors.items() if key in now]
        if lacking:
            raise MisfitError(f"the script lacks {additions.in_words(lacking)}, or has another shape")
        return pairs

    def has_tensors(self, state: Mapping[str, Any] | None) -> bool:
        """Returns whether a saved state has an array with several elements, which training has changed or made."""
        entries = state["entries"] if state else {}
        values = [each for slots, (raw, *large) in entries.items() for each in copies.values_of(slots, raw, self.graph.objects, large)]
        return any(torch.is_tensor(each) and each.numel() > 1 for _, each in leaves(values))

    def follow_edit(self, state: Mapping[str, Any]) -> tuple[list[str], list[Slot]]:
        """Called before a load into an edited script. Returns lines for the user, and the saved slots that the script no longer has."""
        nodes, slots = self.graph.nodes, [slot for each in state["entries"] for slot in each]
        self._names = edited.new_names({path for path, _ in slots}, nodes)
        firsts = state.get("firsts", {})
        lines = [f"`{now}` gets the saved state of `{former}`" for former, now in self._names.items()]
        lines += edited.overruled(firsts, edited.first_values(nodes, firsts))
        return lines, [(path, key) for path, key in slots if edited.renamed(path, self._names) not in nodes or self.lacks((path, key))]

    def load_entries(self, entries: Mapping[Any, Any], data: Any = None) -> None:
        """data: an object that is about to be read again, so its own attributes and all random number generators keep their values"""
        nodes, spared = self.graph.nodes, f"{self.graph.paths.get(id(data))}."
        for slots in sorted(entries, key=lambda slots: bool(slots[0][1])):  # containers before their iterators
            raw, *large = entries[slots]
            try:
                values = copies.values_of(slots, raw, _Renamed(self.graph.objects, self._names), large)
            except Exception as error:  # the script's `__setstate__` may raise anything
                raise InexactError(f"{named(slots)} cannot be loaded: {error!r:.200}") from error
            for (former, key), value in zip(slots, values):
                path = edited.renamed(former, self._names)
                is_random = isinstance(nodes.get(path), RandomState)
                is_spared = (is_random and self.spares_generators) or (data is not None and (path.startswith(spared) or is_random))
                if path in nodes and not is_spared:  # else the script has changed, or only another rank has it
                    nodes[path].write(key, value)
                    self._written.add((path, key))

    def revert_others(self, entries: Mapping[Any, Any]) -> None:
        """Undoes what an earlier load, or the script's code since then, has done to slots that had their first values in `entries`."""
        saved = {(edited.renamed(path, self._names), key) for slots in entries for path, key in slots}
        for (path, key), value in self._plain_changes().items():
            node = self.graph.nodes[path]
            if (path, key) not in saved and ((path, key) in self._written or (isinstance(node, Attributes) and type(value) in PLAIN)):
                with contextlib.suppress(LookupError):
                    node.revert(key)


class _Renamed(Dict[str, Any]):
    """The script's objects, by the paths that they had before the user renamed some."""

    def __init__(self, objects: Mapping[str, Any], names: Mapping[str, str]) -> None:
        self._objects, self._names = objects, names

    def __missing__(self, path: str) -> Any:
        return self._objects[edited.renamed(path, self._names)]


def _without_wiring(roots: Roots) -> Roots:
    layers = {f"layer {number} {name}": each for number, model in enumerate(roots.models) for name, each in model.named_modules()}
    own = {name: each for name, each in layers.items() if is_scripts(type(each).__module__)}
    parameters = [each for model in roots.models for each in model.parameters()]
    closed = [*roots.restored, *parameters, *(each for name, each in layers.items() if name not in own)]
    return roots._replace(objects={**roots.objects, **own}, restored=closed)


def _is_wiring(key: Any, value: Any) -> bool:
    """FSDP gives a layer views of its flat parameter."""
    return key in OF_ZERO or (torch.is_tensor(value) and value.grad_fn is not None and value.dim() > 0)


def other_models(model: torch.nn.Module, owners: Sequence[Any], constant: Sequence[Any]) -> Models:
    """The models that the owners hold in addition to the trained one, by the names of their attributes."""
    seen = {id(each) for each in model.parameters()}
    found: dict[str, torch.nn.Module] = {}
    for name, value in (item for owner in owners for item in getattr(owner, "__dict__", {}).items()):
        own = {id(each) for each in value.parameters()} if isinstance(value, torch.nn.Module) else set()
        if own and not own & seen and not any(value is each for each in constant):
            found[unused(name, found)] = value
            seen |= own
    return found
