"""The private names of PyTorch, by what Muster needs them for. The names of its NCCL backend are in `nccl.py`.

Code that uses a name first asks its feature, so that a PyTorch without it costs that feature and nothing else. Snapshots and
checkpoints need none.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence

import torch

from . import missing, nccl

# The oldest tested release that has the names in `newer`. Where an older release lacks them, the code that uses them reports that.
NEWER_FROM = (2, 14)

C10D = "torch.distributed.distributed_c10d"
DDP = "torch.nn.parallel:DistributedDataParallel"
GROUPS = f"{C10D}:_pg_map | {C10D}:_world.pg_map"
COUNTER = "torch.distributed:ProcessGroup._get_sequence_number_for_group"
SCALER = "torch.cuda.amp:GradScaler._per_optimizer_states | torch.amp:GradScaler._per_optimizer_states"
VERSION = "torch:Tensor._version"
BUFFERS = "torch.nn:Module._buffers"
SPARSE_VALUES = "torch:Tensor._values"
SHARDED_MODULES = ("torch.distributed._composable_state:_module_state_mapping", "torch.nn:Module._apply")  # for FSDP2 under Trainer

# For the snapshots of a script under FSDP that is restarted as a whole.
FLAT_PARAMETERS = (
    "torch.distributed.fsdp._common_utils:_FSDPState._handle",
    *(f"torch.distributed.fsdp._flat_param:FlatParamHandle.{name}" for name in ("flat_param", "needs_unshard", "reshard", "uses_sharded_strategy")),
)


class Feature:
    """A feature of Muster that needs private names. The names are probed once, at the first use, without importing a module.

    loss: what the user has to do without, a phrase that precedes "because"
    newer: names that old releases lack
    further: returns an obstacle among the names of another list
    """

    def __init__(self, loss: str, *names: str, newer: Sequence[str] = (), further: Callable[[], str | None] = lambda: None) -> None:
        self.loss = loss
        self.names = names
        self.newer = newer
        self._further = further

    @functools.cached_property
    def obstacle(self) -> str | None:
        """A phrase that follows "because", or None."""
        release = tuple(int(number) for number in re.findall(r"\d+", torch.__version__)[:2])
        return missing("torch", [*self.names, *(self.newer if release >= NEWER_FROM else ())], imports=False) or self._further()

    @property
    def works(self) -> bool:
        """Whether PyTorch has all its names."""
        return self.obstacle is None

    def notice(self) -> str:
        """The line for the user if the feature does not work."""
        return f"{self.loss}, because {self.obstacle}"


RECOVERY = Feature(
    "the script does not recover in place, and is restarted as a whole from its newest snapshot after a failure",
    VERSION,
    BUFFERS,
    GROUPS,
    COUNTER,
    SCALER,
    SPARSE_VALUES,
    "torch:Tensor._indices",
    "torch:Tensor._coalesced_",
    f"{C10D}:_group_count | {C10D}:_world.group_count",
    "torch.nn.parallel.distributed:_sync_module_states(module, process_group, params_and_buffers_to_ignore)",
    "torch.nn:Module._modules",
    "torch.nn:Module._parameters",
    "torch.nn:Module._non_persistent_buffers_set",
    "torch.utils.data:DataLoader._iterator",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._sampler_iter",
    "torch.cuda:_lazy_init",
    "torch.nn.modules.batchnorm:_NormBase",
    "torch._C:_nn._parse_to",
    newer=(
        f"{DDP}._comm_hooks",
        "torch.distributed:Reducer._remove_autograd_hooks",
        "torch.distributed:ProcessGroup._get_backend | torch.distributed:ProcessGroup.get_backend",
        "torch.distributed.tensor:DTensor._local_tensor",
        "torch.distributed.tensor.debug:_clear_sharding_prop_cache",
        "torch.distributed.tensor._redistribute:_gen_transform_infos",
        "torch.distributed._composable_state:_module_state_mapping",
        "torch._dynamo.eval_frame:OptimizedModule._orig_mod",
    ),
    further=nccl.obstacle,
)

GRADIENT_CHECK = Feature(
    "gradients are not checked (muster.checks.gradients)",
    SCALER,
    SPARSE_VALUES,
    "torch:foreach.norm | torch:_foreach_norm",
    "torch.autograd:Variable._execution_engine.queue_callback",
    newer=(f"{DDP}._comm_hooks", f"{DDP}._use_python_reducer", "torch._dynamo.config:compiled_autograd"),
)

REPLICA_CHECK = Feature("replicas are not compared (muster.checks.replicas)", VERSION, f"{DDP}._join_config")

RECOMPUTATION = Feature(
    "micro-batches are not recomputed (muster.checks.recompute-every)",
    VERSION,
    BUFFERS,
    COUNTER,
    SPARSE_VALUES,
    f"{DDP}._run_ddp_forward",
    "torch.nn:Module._parameters",
    "torch.nn.parallel.distributed:_find_tensors",
    "torch.utils._pytree:tree_map",
    newer=(f"{DDP}._comm_hooks",),
)

COLLECTIVE_CHECK = Feature(
    "collectives that do not match are reported as a hang, without their calls",
    GROUPS,
    newer=("torch._C:_distributed_c10d._dump_fr_trace", f"{C10D}:_world.pg_names", f"{C10D}:_world.pg_group_ranks", "torch._inductor"),
)

COLLECTIVE_STATE_DICTS = Feature("a state_dict() that runs a collective is not noticed, and would make a snapshot hang", COUNTER)

BAD_BATCHES = Feature(
    "bad batches are not skipped (--max-bad-batches)",
    "torch.utils.data._utils.fetch",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._index_sampler",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._num_yielded",
)

REDONE_BATCHES = Feature(
    "the batches of redone steps are compared only for a loader whose position Muster keeps",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._next_index",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._index_sampler",
    "torch.utils.data.dataloader:_BaseDataLoaderIter._num_yielded",
)

LOADING_IN_PLACE = Feature(
    "a restore takes more time and memory",
    "torch:UntypedStorage._new_with_weak_ptr",
    "torch.nn:Module._save_to_state_dict",
    "torch.nn:Module._load_from_state_dict",
    "torch.nn:Module._state_dict_hooks",
    "torch.nn:Module._load_state_dict_pre_hooks",
    "torch.nn:Module._load_state_dict_post_hooks",
    newer=(
        "torch.nn:Module._state_dict_pre_hooks",
        "torch.optim:Optimizer._optimizer_state_dict_pre_hooks",
        "torch.optim:Optimizer._optimizer_state_dict_post_hooks",
        "torch.optim:Optimizer._optimizer_load_state_dict_pre_hooks",
        "torch.optim:Optimizer._optimizer_load_state_dict_post_hooks",
        "torch.distributed.fsdp._fully_shard",
    ),
)

RELOADED_SCHEDULERS = Feature(
    "muster reload may set a scheduler's learning rate wrongly",
    "torch.optim.lr_scheduler:SequentialLR._schedulers",
    "torch.optim.lr_scheduler:LambdaLR._last_lr",
    "torch.optim.lr_scheduler:LambdaLR._step_count",
)

GPU_CHECK = Feature("the check of a node's GPUs may overlap the script's start, and take GPU memory from it", "torch.cuda:_lazy_call")

TORN_CHECKPOINTS = Feature(
    "torn checkpoints of torch.distributed.checkpoint are not set aside",
    newer=("torch.distributed.checkpoint.state_dict_saver:_save_state_dict",),
)

BACKGROUND_SAVES = Feature(
    "--background-saves has no effect",
    newer=(*TORN_CHECKPOINTS.newer, "torch.distributed.checkpoint.filesystem:_StorageInfo"),
)

# The features that a managed worker reports at its start. Other features are reported by the code that would use them.
OF_WORKERS = (
    RECOVERY,
    GRADIENT_CHECK,
    REPLICA_CHECK,
    COLLECTIVE_CHECK,
    COLLECTIVE_STATE_DICTS,
    BAD_BATCHES,
    REDONE_BATCHES,
    LOADING_IN_PLACE,
    RELOADED_SCHEDULERS,
    GPU_CHECK,
)

# Used where PyTorch has them; no result depends on them.
IF_PRESENT = (
    "torch.optim.lr_scheduler:_LRScheduler",  # the base class before PyTorch 2
    "torch.optim:Optimizer._opt_called",  # avoids a scheduler's warning
    *("torch.nn:Module._forward_hooks", "torch.nn:Module._forward_pre_hooks"),  # a hook that training adds is named
    "torch.nn:Module._metadata",  # of its state dict; tells an export which prefixes are DDP's
    "torch.distributed.fsdp:FullyShardedDataParallel._inter_node_pg",  # lets the replicas of HSDP share the work of a snapshot
    "torch.testing._internal.distributed.fake_pg",  # `register_fake_backend` reports its absence
)

# Attributes that a script sets for PyTorch to read, so that no probe finds them.
OF_SCRIPTS = ("torch.nn:Module._ddp_params_and_buffers_to_ignore",)

# For a loop in `muster.resumable`: the hooks that count its steps, and the names that reveal state which a snapshot would miss.
OWN_LOOPS = (
    "torch.optim.optimizer:register_optimizer_step_post_hook",
    "torch.amp:GradScaler",
    "torch.nn.parallel:DistributedDataParallel._comm_hooks",
)
