"""PyTorch's ZeroRedundancyOptimizer, whose own `state_dict` needs a collective first."""

from __future__ import annotations

from typing import Any

import torch

from .._tensors.parts import Part
from .._tensors.skeleton import places
from .loading import load


def is_zero(value: Any) -> bool:
    return any(each.__name__ == "ZeroRedundancyOptimizer" for each in type(value).__mro__)


class ZeroShard:
    """This rank's share of the optimizer's state, under the indices that parameters have in the whole optimizer: these
    do not depend on the world size.

    as_parts: marks the tensors as held by this rank alone, as a sharded state needs it
    """

    def __init__(self, optimizer: Any, as_parts: bool) -> None:
        self.muster_wrapped = optimizer
        self._as_parts = as_parts

    def _owned(self) -> list[tuple[int, torch.Tensor]]:
        """In the order of the local optimizer."""
        whole = self.muster_wrapped
        indices = {p: i for i, p in enumerate(p for group in whole.param_groups for p in group["params"])}
        return [(indices[p], p) for group in whole.optim.param_groups for p in group["params"]]

    def state_dict(self) -> dict[str, Any]:
        held = self.muster_wrapped.optim.state
        state = {i: {key: self._marked(value) for key, value in held[p].items()} for i, p in self._owned() if p in held}
        groups = [{**group, "params": list(range(len(group["params"])))} for group in self.muster_wrapped.param_groups]
        return {"state": state, "param_groups": groups, "class": type(self.muster_wrapped.optim).__name__}

    def _marked(self, value: Any) -> Any:
        if not self._as_parts or not torch.is_tensor(value):
            return value
        whole = value if value.dim() else value.reshape(1)
        return Part(whole, whole.shape, [0] * whole.dim())

    def load_state_dict(self, saved: dict[str, Any]) -> None:
        whole = self.muster_wrapped
        if saved["class"] != type(whole.optim).__name__:
            raise ValueError(f"it was saved by {saved['class']}, and the script has {type(whole.optim).__name__}")
        for group, theirs in zip(whole.param_groups, saved["param_groups"]):
            group.update({key: value for key, value in theirs.items() if key != "params"})
        local = whole.optim.state_dict()
        local["state"] = {
            at: {key: _unmarked(value, whole.optim.state.get(p, {}).get(key)) for key, value in saved["state"][i].items()}
            for at, (i, p) in enumerate(self._owned())
            if i in saved["state"]
        }
        for group, outer in zip(local["param_groups"], whole.param_groups):
            group.update({key: value for key, value in outer.items() if key != "params"})
        load(whole.optim, local)


def _unmarked(value: Any, own: Any) -> Any:
    return value.tensor.reshape(own.shape) if isinstance(value, Part) else value


def merged(shards: list[dict[str, Any]]) -> dict[str, Any]:
    """The state of all ranks, from which each rank of another world size takes its share."""
    return {**shards[0], "state": {i: entry for shard in shards for i, entry in shard["state"].items()}}


def relaid(saved: dict[str, Any], own: dict[str, Any], found: dict[str, Any]) -> dict[str, Any]:
    """The saved skeleton of some rank, for the parameters that this rank owns now and that have a saved state."""
    entries = {i: saved["state"].get(i, entry) for i, entry in own["state"].items()}
    return {**saved, "state": {i: e for i, e in entries.items() if all(place.name in found for place in places(e))}}
