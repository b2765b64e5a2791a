"""The events of one call of Megatron Bridge's `pretrain`, which has a loop, settings and counters of its own."""

from __future__ import annotations

import contextlib
import importlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from ..._patching import Patches
from ..._private_names import megatron, missing
from ...adapters import Obstacle
from .core import CoreTraining, Function, step_in

SECTIONS = ("checkpoint", "train", "dataset", "optimizer", "ddp", "dist", "model")
RENAMED = {"num_experts": "num_moe_experts"}  # from Megatron-LM's names
# With these settings, some state is not in the sharded state dicts, or needs a load of its own.
SETTINGS = (
    *("peft", "dpo", "inprocess_restart.enabled", "validation.skip_train", "ddp.use_megatron_fsdp", "dist.use_torch_fsdp2"),
    *("dist.use_decentralized_pg", "ddp.fp8_param_gather", "ddp.fp4_param_gather", "optimizer.optimizer_cpu_offload"),
    *("checkpoint.custom_manager_class", "checkpoint.non_persistent_ckpt_type", "model.teacher", "model.restore_modelopt_state"),
    *("model.megatron_mimo_parallelism_config", "model.dist_train.use_dist_train"),
)


def follow(pretrain: Callable[[], Any], state: Any, forward_step: Any, callbacks: Any) -> Any:
    return BridgeTraining(state, forward_step, callbacks).follow(pretrain, missing("megatron.bridge", megatron.BRIDGE))


class BridgeTraining(CoreTraining):
    """state: Bridge's `GlobalState`, whose `train_state` a load replaces
    callbacks: a `CallbackManager`, or None"""

    resume_advice = "no snapshot could be used, and Megatron Bridge has found no checkpoint under checkpoint.load"
    _load_setting = "checkpoint.load"

    def __init__(self, state: Any, forward_step: Any, callbacks: Any) -> None:
        self._global, self._forward_step, self._callbacks = state, forward_step, callbacks
        super().__init__(self._setting, has_own_groups=bool(self._at("dist.use_decentralized_pg")))
        # Megatron's DDP later writes its default size into the settings.
        self._given = {"ddp_bucket_size": self._at("ddp.bucket_size"), "ddp_num_buckets": self._at("ddp.num_buckets")}
        self._made: tuple[Any, ...] = ()  # becomes `_built` when training begins
        self._until_set_up = contextlib.ExitStack()
        self._samples = 0  # consumed before the newest step

    def _at(self, path: str) -> Any:
        value = getattr(self._global, "cfg", None)
        for name in path.split("."):
            value = getattr(value, name, None)
        return value

    def _setting(self, name: str, default: Any = None) -> Any:
        values = (self._given.get(name), *(self._at(f"{each}.{RENAMED.get(name, name)}") for each in SECTIONS))
        return next((each for each in values if each is not None), default)

    # ---- for the driver

    def obstacles(self) -> Iterator[Obstacle]:
        for path in filter(self._at, SETTINGS):
            yield Obstacle(f"Muster takes no snapshots of Megatron Bridge with {path}")
        if _module("gtp").is_gtp_remat_active(self._at("model")):
            yield Obstacle("Muster takes no snapshots of Megatron Bridge with rematerialized weights")
        if self._get("dataloader_type") == "external":
            yield Obstacle("a snapshot of Megatron Bridge lacks the position of an external data loader")
        if "://" in str(self._get("load")):
            yield Obstacle("Muster cannot tell the step of a checkpoint that checkpoint.load names by a URL")

    def _held(self) -> dict[str, Any]:
        held = {"forward_step": self._forward_step}
        if self._callbacks:
            held["user_state"] = self._callbacks.user_state
            for event in sorted(_module("callbacks").VALID_EVENTS):
                for number, each in enumerate(self._callbacks.list_callbacks(event)):
                    held[f"{event}[{number}]"] = getattr(each, "__self__", each)
        return held

    def save(self, folder: Path) -> None:
        loop, ddp, (chunks, optimizer, _) = _module("train"), self._at("ddp"), self._built
        is_distributed = loop.uses_distributed_optimizer(self._at("optimizer"))
        if loop.should_disable_forward_pre_hook(ddp.use_megatron_fsdp, is_distributed, ddp.overlap_param_gather):
            loop.force_param_sync(chunks, optimizer=optimizer)  # the next step would gather them
        self._state.save(folder, {name: each.item() for name, each in self._global.train_state.state_dict().items()})

    def resume(self, folder: Path) -> None:
        counters = self._state.load(folder)
        vars(self._global.train_state).update(counters)
        _module("train").update_num_microbatches(consumed_samples=counters["consumed_train_samples"], verbose=True)

    def _fixed_size(self) -> str | None:
        if self._get("dataloader_type") == "batch":
            return "Megatron Bridge's loader of whole batches deals the samples by the number of replicas"
        return super()._fixed_size()

    # ---- Bridge's calls

    def hooks(self) -> Patches:
        patches, loop = Patches(), _module("train")
        patches.wrap(_module("pretrain"), "setup", self._set_up)
        patches.wrap(_module("setup"), "setup_optimizer", self._set_up_optimizer)
        patches.wrap(_module("setup"), "_should_load_checkpoint", self._should_load_checkpoint)
        patches.wrap(loop, "_should_skip_and_handle_iteration", self._begin_iteration)
        patches.wrap(loop, "train_step", self._train_step)
        patches.wrap(loop, "checkpoint_and_decide_exit", self._end_step)
        patches.wrap(loop, "save_checkpoint_and_time", self._save_checkpoint)
        return patches

    def _set_up(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        with self._until_set_up:
            output = plain(*arguments, **named)
        if not self._built:
            self._begin((output.model, output.optimizer, output.scheduler), self._global.train_state.step)
        return output

    def _set_up_optimizer(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        built = plain(*arguments, **named)
        self._made = named["model"], *built
        return built

    def _should_load_checkpoint(self, plain: Function, *arguments: Any, **named: Any) -> bool:
        """A snapshot has all weights, so nothing is read from the storage if the snapshot is newer. With an obstacle, only Bridge's load
        gives the step. Bridge builds its data loaders next, from the samples that it has consumed."""
        if not any(self.obstacles()):
            self._begin(self._made, self._step_to_load())
        if not self._global.train_state.step:
            return bool(plain(*arguments, **named))
        # As after Bridge's own load, a callback that warms up the model must not advance the restored generators.
        self._until_set_up.enter_context(_module("setup")._preserve_rng_state())
        return False

    def _step_to_load(self) -> int:
        """`checkpoint.load` may also name the folder of one iteration."""
        state = Path(self._get("load", ""), "train_state.pt")
        return step_in(state) if self._get("load") and not self._get("finetune") and state.is_file() else super()._step_to_load()

    def _begin_iteration(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        """This call comes before the step's callbacks, whose changes a snapshot of the step before must not have."""
        self.begin_step()
        self._samples = self._global.train_state.consumed_train_samples
        return plain(*arguments, **named)

    def _end_step(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        counters = self._global.train_state
        samples = counters.consumed_train_samples - self._samples
        return self._commit(counters.step, samples, counters.floating_point_operations_so_far, lambda: plain(*arguments, **named))


def _module(name: str) -> Any:
    return importlib.import_module(f"{megatron.BRIDGE_TRAINING}.{name}")
