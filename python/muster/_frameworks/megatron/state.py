"""The model and the optimizer, by the sharded state dicts from which Megatron makes its own checkpoints."""

from __future__ import annotations

import copy
import re
from pathlib import Path
from typing import Any

import torch
from megatron.core import parallel_state, tensor_parallel
from megatron.core.dist_checkpointing import dict_utils, mapping, state_dict_utils, utils
from megatron.core.utils import unwrap_model

from ..._patching import Patches
from ..pieces import Box, Pieces, frozen_boxes

# The distributed optimizer's format that needs no collective and no copy, and fits any number of replicas.
METADATA = {"distrib_optim_sharding_type": "dp_reshardable", "singleton_local_shards": False, "chained_optim_avoid_prefix": True}
NEWEST_KEYS = 1000.0  # as a checkpoint's version: this release has saved it

LAYER, EXPERT = re.compile(r"(?<=layers\.)\d+"), re.compile(r"(?<=local_experts\.)\d+|(?<=weight)\d+$|(?<=bias)\d+$")


class MegatronState:
    """All ranks call its methods together, between two steps.

    chunks: the model's chunks, within their data-parallel wrappers"""

    def __init__(self, chunks: list[Any], optimizer: Any, scheduler: Any) -> None:
        self.chunks, self.optimizer, self._scheduler = chunks, optimizer, scheduler
        self._replicas = parallel_state.get_data_parallel_group(with_context_parallel=True)
        self._pieces = Pieces([self._replicas, parallel_state.get_expert_data_parallel_group()], _place())
        self._names: dict[str, Any] = {}

    def _sharded(self, is_loading: bool) -> dict[str, Any]:
        metadata = {**METADATA, "dp_cp_group": self._replicas, **({"checkpoint_version": NEWEST_KEYS} if is_loading else {})}
        state = {f"model{number}": each.sharded_state_dict(metadata=metadata) for number, each in enumerate(unwrap_model(self.chunks))}
        if not self.optimizer.is_stub_optimizer:
            models = {"model": state["model0"]} if len(state) == 1 else dict(state)
            state["optimizer"] = self.optimizer.sharded_state_dict(models, is_loading=is_loading, metadata=metadata)
        return state

    def save(self, folder: Path, counters: dict[str, Any]) -> None:
        sharded, common = state_dict_utils.save_preprocess(self._sharded(False), False)
        objects = {each.unique_key: each.data for each in dict_utils.nested_values(sharded) if isinstance(each, mapping.ShardedObject)}
        tracked = tensor_parallel.get_cuda_rng_tracker().get_states()
        random = {name: each.get_state() if isinstance(each, torch.Generator) else each for name, each in tracked.items()}
        rest = {"common": common, "objects": objects, "scheduler": self._scheduler.state_dict(), "random": random, "counters": counters}
        rest["names"] = self._names = self._names or _names(sharded)
        self._pieces.save({_box(each): each.data for each in _tensors(sharded)}, rest, folder)

    def load(self, folder: Path) -> dict[str, Any]:
        """Returns the counters."""
        sharded, local, factories = state_dict_utils.load_preprocess(self._sharded(True))
        sharded, _ = utils.extract_sharded_base(sharded)
        filled = {_box(each): each.data for each in _tensors(sharded)}
        rest = copy.deepcopy(self._pieces.load(filled, folder, frozen_boxes(filled)))

        def loaded(each: Any) -> Any:
            return rest["objects"][each.unique_key] if isinstance(each, mapping.ShardedObject) else filled[_box(each)]

        state = dict_utils.merge(dict_utils.merge(rest["common"], local), dict_utils.dict_list_map_outplace(loaded, sharded))
        state = mapping.apply_factory_merges(state, factories)
        for number, chunk in enumerate(self.chunks):
            chunk.load_state_dict(state.get(f"model{number}", {}), strict=False)  # it lacks the extra states that are empty
        if not self.optimizer.is_stub_optimizer:
            self.optimizer.load_state_dict(state["optimizer"])
        with Patches() as patches:  # Megatron would refuse other settings, which the driver applies and names after the load
            patches.set(self._scheduler, "use_checkpoint_opt_param_scheduler", True)
            self._scheduler.load_state_dict(rest["scheduler"])
        tracker = tensor_parallel.get_cuda_rng_tracker()
        is_graph_safe = tensor_parallel.is_graph_safe_cuda_rng_tracker(tracker)
        tracker.set_states({name: tensor_parallel.convert_cuda_rng_state(each, is_graph_safe) for name, each in rest["random"].items()})
        counters: dict[str, Any] = rest["counters"]
        return counters


def _place() -> tuple[int, ...]:
    axes = ("tensor_model", "pipeline_model", "expert_model", "expert_tensor", "context")
    return tuple(getattr(parallel_state, f"get_{axis}_parallel_rank")() for axis in axes)


def _tensors(sharded: Any) -> list[Any]:
    return [each for each in dict_utils.nested_values(sharded) if isinstance(each, mapping.ShardedTensor)]


def _names(sharded: dict[str, Any]) -> dict[str, tuple[str, tuple[int, ...]]]:
    """Maps each tensor's name in the model without any parallelism to its key, and to its indices on the axes along which Megatron
    stacks layers and experts. `muster checkpoints export` needs this map."""
    names = {}
    for name, value in (item for part, chunk in sharded.items() if part.startswith("model") for item in chunk.items()):
        for tensor in _tensors([value])[:1]:
            leading = tuple(map(int, tensor.global_offset[: tensor.prepend_axis_num]))
            numbers = [*LAYER.findall(tensor.key)[:1], *leading]
            for pattern in (each for each in (LAYER, EXPERT) if each.search(name)):
                name = pattern.sub(str(numbers.pop(0)), name, count=1) if numbers else name
            names[name] = tensor.key, leading
    return names


def _box(tensor: Any) -> Box:
    """Megatron stacks the layers along axes that a rank's tensor lacks."""
    if tensor.flattened_range is not None:
        raise RuntimeError(f"{tensor.key} is a flattened range, which Muster does not know")
    return tensor.key, tuple(map(int, tensor.global_offset)), (1,) * tensor.prepend_axis_num + tuple(tensor.local_shape)
