"""The events of one call of Megatron's `pretrain`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from ..._patching import Patches
from ..._private_names import megatron, missing
from ...adapters import Obstacle
from .core import CoreTraining, Function
from .settings import Settings, call

# With these settings, some state is not in the sharded state dicts, or needs a load of its own.
UNSUPPORTED = (
    *("use_megatron_fsdp", "use_torch_fsdp2", "use_legacy_models", "fp8_param_gather", "fp4_param_gather", "moe_use_upcycling"),
    *("perform_rl_step", "dataloader_save", "skip_train", "ckpt_convert_format", "inprocess_restart"),
)
OWN_PARTS = ("pg_collection", "next_train_iterator", "run_train_loop_without_updates")  # arguments of `pretrain`


def follow(module: ModuleType, pretrain: Callable[[], Any], named: Mapping[str, Any]) -> Any:
    return MegatronTraining(module, named).follow(pretrain, missing("megatron.core", megatron.NAMES))


class MegatronTraining(CoreTraining):
    """module: `megatron.training.training`
    named: the keyword arguments of `pretrain`"""

    resume_advice = "no snapshot could be used, and Megatron has found no checkpoint under --load"
    _load_setting = "--load"

    def __init__(self, module: ModuleType, named: Mapping[str, Any]) -> None:
        self._module, self._named, self._settings = module, named, Settings(module)
        super().__init__(self._settings.get, has_own_groups=bool(named.get("pg_collection")))
        self._counters: dict[str, Any] = {}  # at the end of the newest step
        self._samples = 0  # consumed before the newest step

    # ---- for the driver

    def obstacles(self) -> Iterator[Obstacle]:
        get = self._settings.get
        for name in (each for each in UNSUPPORTED if get(each)):
            yield Obstacle(f"Muster takes no snapshots of Megatron with --{name.replace('_', '-')}")
        for name in (each for each in OWN_PARTS if self._named.get(each)):
            yield Obstacle(f"the script passes its own {name} to pretrain")
        if get("dataloader_type") == "external":
            yield Obstacle("Megatron does not keep the position of an external data loader")

    def save(self, folder: Path) -> None:
        module, (chunks, optimizer, _) = self._module, self._built
        if call(module.should_disable_forward_pre_hook, module.get_args(), optimizer=optimizer):  # the next step would gather them
            call(module.force_param_sync, chunks, optimizer=optimizer)
        self._state.save(folder, self._counters)

    def resume(self, folder: Path) -> None:
        self._counters = self._state.load(folder)
        self._settings.set_counters(self._counters)

    # ---- Megatron's calls

    def hooks(self) -> Patches:
        patches = Patches()
        patches.wrap(self._module, "setup_model_and_optimizer", self._set_up)
        patches.wrap(self._module, "train_step", self._train_step)
        patches.wrap(self._module, "checkpoint_and_decide_exit", self._end_step)
        patches.wrap(self._module, "save_checkpoint", self._save_checkpoint)
        return patches

    def _set_up(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        """Megatron builds its data loaders next, from the samples that it has consumed."""
        with Patches() as patches:
            if not self._settings.get("moe_use_upcycling"):
                patches.wrap(self._module, "load_checkpoint", self._load_checkpoint)
            built = plain(*arguments, **named)
        if not self._built:
            self._begin(tuple(built), self._settings.step())
        self._samples = self._settings.counters()["consumed_train_samples"]
        return built

    def _load_checkpoint(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        """A snapshot has all weights, so nothing is read from the storage if the snapshot is newer."""
        self._begin(arguments[:3], self._step_to_load())
        if not self._counters:
            return plain(*arguments, **named)
        return self._counters["iteration"], self._counters["num_floating_point_operations_so_far"]

    def _reads_train_state(self) -> bool:
        from megatron.training import checkpointing

        return hasattr(checkpointing, "read_train_state")  # from 0.21 on

    def _end_step(self, plain: Function, model: Any, optimizer: Any, scheduler: Any, step: int, flops: Any, *more: Any, **named: Any) -> Any:
        self._counters = {**self._settings.counters(), "iteration": step, "num_floating_point_operations_so_far": flops}
        before, self._samples = self._samples, self._counters["consumed_train_samples"]
        return self._commit(step, self._samples - before, flops, lambda: plain(model, optimizer, scheduler, step, flops, *more, **named))
