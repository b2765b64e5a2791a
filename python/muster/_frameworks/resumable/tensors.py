"""The models and optimizers of a loop in a snapshot, however they are sharded."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from ..._snapshots.folder import Folder
from ..._state import additions
from ..._state.added_groups import AddedGroups
from ..._tensors.memory import size_of
from ..._tensors.parts import DTensor, stored
from ..._tensors.skeleton import leaves
from ...adapters._script_objects import InexactError
from .. import resharding, shards
from .colossal import Boosted
from .found import Found

_T = TypeVar("_T")


class Tensors:
    """model: has all models, and the parameters that only an optimizer has"""

    def __init__(self, found: Found) -> None:
        self._found = found
        self.model = torch.nn.ModuleList(found.models)
        self._boosted = Boosted(found.boosted)
        self._chunked = self._boosted.chunked()
        in_models = {*map(id, self.model.parameters()), *self._chunked}
        trained = {id(each): each for each in self._trained(found.optimizers)}
        self._loose = [each for address, each in trained.items() if address not in in_models]
        inner = [each.optim for each in found.sharding]
        # Another class may keep each rank's part of the state, although DDP keeps the parameters equal.
        self._of_each_rank = [each for each in found.optimizers if not type(each).__module__.startswith("torch.optim.") or each in inner]
        optimizers = {f"optimizer {at}": each for at, each in enumerate(found.optimizers) if each not in inner}
        self._groups = AddedGroups({"model": self.model, **optimizers}, is_new=True)
        self._sharded_groups = [len(each.param_groups) for each in found.sharding]

    def device(self) -> torch.device:
        devices = [stored(each).device for each in (*self.model.parameters(), *self._loose)]
        return next((each for each in devices if each.type == "cuda"), torch.device("cpu"))

    def obstacle(self) -> str | None:
        if not self._found.optimizers:
            return "the loop's variables lead to no torch.optim.Optimizer"
        hooks = [hook for each in self.model.modules() if isinstance(each, DistributedDataParallel) for hook in each._comm_hooks]
        if any(state is not None and not isinstance(state, dist.ProcessGroup) for _, state in hooks):
            return "DDP's communication hook has a state"
        return self._boosted.obstacle()

    def obstacle_to_resizing(self) -> str | None:
        if self._found.sharding or self._found.boosted:
            return "the optimizer divides its state among that many ranks"
        return resharding.obstacle(self.model, self._found.optimizers)

    def is_sharded(self) -> bool:
        return any(isinstance(each, DTensor) for each in self.model.parameters())

    def knows(self, optimizer: Any) -> bool:
        return any(optimizer is each for each in (*self._found.optimizers, *self._found.sharding, *self._found.wrappers))

    def _trained(self, optimizers: Iterable[Any]) -> list[torch.Tensor]:
        return [each for optimizer in optimizers for group in optimizer.param_groups for each in group["params"]]

    def size(self) -> int:
        """Returns the bytes of this rank's weights and optimizer state."""
        states = [each for optimizer in self._found.optimizers for _, each in leaves(list(optimizer.state.values()))]
        weights = [each for each in self.model.parameters() if id(each) not in self._chunked]
        return sum(size_of(stored(each)) for each in (*weights, *self._boosted.shards(), *self._loose, *states) if torch.is_tensor(each))

    def save(self, folder: Path, has_used_gradients: Callable[[Any], bool]) -> dict[str, Any]:
        """Returns the state that is not in the folder."""
        rest = self._rest(has_used_gradients)
        shards.save(self.model, self._found.optimizers, folder, self._of_each_rank, self._chunked)
        return rest

    def state_alone(self, has_used_gradients: Callable[[Any], bool]) -> dict[str, Any]:
        """Returns all that this rank needs, for `load_alone`."""
        rest = self._rest(has_used_gradients)
        return {**rest, "shards": shards.state_of(self.model, self._found.optimizers, left_out=self._chunked, is_alone=True)}

    def _added_groups(self) -> dict[str, dict[int, list[str]]]:
        added = self._groups.layout()
        if any("" in names for groups in added.values() for names in groups.values()):
            raise InexactError("the loop has added a parameter group whose parameters were in no model when it began")
        if self._sharded_groups != [len(each.param_groups) for each in self._found.sharding]:
            raise InexactError("the loop has added a parameter group to a ZeroRedundancyOptimizer")
        return added

    def _rest(self, has_used_gradients: Callable[[Any], bool]) -> dict[str, Any]:
        self._boosted.wait()
        used = set(map(id, self._trained(filter(has_used_gradients, self._found.optimizers))))
        unused = {at: each.grad for at, each in enumerate(self._trained(self._found.optimizers)) if id(each) not in used}
        groups = [group for each in self._found.sharding for group in each.param_groups]
        return {
            "added": self._added_groups(),
            "loose": [stored(each).detach() for each in self._loose],
            "chunks": self._boosted.shards(),
            "gradients": {at: stored(each).detach() for at, each in unused.items() if each is not None},
            "optimized": len(self._trained(self._found.optimizers)),
            "groups": [{key: value for key, value in group.items() if key != "params"} for group in groups],
            "modes": [layer.training for layer in self.model.modules()],
            "trainable": [each.requires_grad for each in self.model.parameters()],
            "stateful": {path: each.state_dict() for path, each in self._found.stateful.items()},
        }

    def load(self, folder: Folder, rest: dict[str, Any], former_size: int | None = None) -> list[str]:
        """Returns the names of the frozen parameters that the script has added since.

        former_size: the number of ranks that have saved the snapshot, if it differs from the world size"""
        model, optimizers = self.model, self._found.optimizers
        if former_size:  # a shard's unused gradient fits no other shard
            rest = {**rest, "gradients": {} if self.is_sharded() else rest["gradients"]}
            return self._load(rest, lambda: resharding.load(model, optimizers, folder, former_size))
        return self._load(rest, lambda: shards.load(model, optimizers, folder, self._chunked))

    def load_alone(self, state: dict[str, Any]) -> None:
        self._load(state, lambda: shards.load_alone(self.model, self._found.optimizers, state["shards"], self._chunked))

    def _load(self, rest: dict[str, Any], load_shards: Callable[[], _T]) -> _T:
        """An optimizer's load makes new dicts for its parameter groups, but the script may set a rate through the former ones."""
        self._groups.follow(rest.get("added", {}))
        self._boosted.load(rest.get("chunks", ()))
        former = [(each, each.param_groups) for each in self._found.optimizers if "param_groups" in vars(each)]
        result = load_shards()
        for optimizer, groups in former:
            for group, loaded in zip(groups, optimizer.param_groups):
                group.update(loaded)
            optimizer.param_groups = groups
        self._load_rest(rest)
        return result

    @torch.no_grad()
    def _load_rest(self, rest: dict[str, Any]) -> None:
        for parameter, saved in zip(self._loose, rest["loose"]):
            stored(parameter).copy_(saved)
        trained = self._trained(self._found.optimizers)
        trained = list(additions.former(trained, rest.get("optimized", len(trained))))
        for at, saved in rest["gradients"].items():
            trained[at].grad = torch.zeros_like(trained[at])
            stored(trained[at].grad).copy_(saved)
        for group, saved in zip((group for each in self._found.sharding for group in each.param_groups), rest["groups"]):
            group.update(saved)
        additions.load_modes(list(self.model.modules()), rest["modes"])
        additions.load_trainable(list(self.model.parameters()), rest["trainable"])
        for path, state in rest["stateful"].items():
            self._found.stateful[path].load_state_dict(state)
