"""The events of one call of Megatron's `pretrain`."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

import torch
import torch.distributed as dist

from ..._agent import utilization
from ..._objects import ownership
from ..._objects.graph import Roots
from ..._patching import Patches
from ..._private_names import megatron, missing
from ..._recovery import levels, own_saves, rank
from ...adapters import Obstacle, Training, restart_as_whole
from ...adapters._script_objects import ScriptObjects
from .settings import Settings, call

Function = Callable[..., Any]

# A snapshot fits one model and one layout, and must not override a later request to load something else.
NAMING = ("num_layers", "hidden_size", "num_experts", "tensor_model_parallel_size", "pipeline_model_parallel_size")
NAMING_IF_SET = ("virtual_pipeline_model_parallel_size", "expert_model_parallel_size", "ckpt_step", "override_ckpt_iteration")
# The state of these is not in the sharded state dicts, or needs a load of its own.
UNSUPPORTED = (
    *("use_megatron_fsdp", "use_torch_fsdp2", "use_legacy_models", "fp8_param_gather", "fp4_param_gather", "moe_use_upcycling"),
    *("perform_rl_step", "dataloader_save", "skip_train", "ckpt_convert_format", "inprocess_restart"),
)
OWN_PARTS = ("pg_collection", "next_train_iterator", "run_train_loop_without_updates")  # arguments of `pretrain`
REPLICAS_OF_ONE_BUCKET_SIZE = 40  # beyond them, Megatron's default size of a bucket grows with their number


def follow(module: ModuleType, pretrain: Callable[[], Any], named: Mapping[str, Any]) -> Any:
    lacking = missing("megatron.core", megatron.NAMES)
    if lacking:  # the hooks on its optimizer still count the steps
        restart_as_whole(lacking)
        if rank.hooked():
            rank.say_level(levels.without_snapshots(lacking))
        return pretrain()
    training = MegatronTraining(module, named)
    with training.hooks():
        return training.run(pretrain)


class MegatronTraining(Training):
    """module: `megatron.training.training`
    named: the keyword arguments of `pretrain`"""

    resume_advice = "no snapshot was left, and Megatron has found no checkpoint under --load"

    def __init__(self, module: ModuleType, named: Mapping[str, Any]) -> None:
        super().__init__("pretrain", "cpu")
        self._module, self._named, self._settings = module, named, Settings(module)
        self._built: tuple[Any, ...] = ()  # the chunks of the model, the optimizer and the scheduler
        self._counters: dict[str, Any] = {}  # at the end of the newest step
        self._loss: Any = None
        self._flops: float | None = None  # up to the newest step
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

    def objects(self) -> dict[str, Any]:
        return {f"model {number}": each for number, each in enumerate(self._built[0])}

    def _script_objects(self) -> ScriptObjects:
        ownership.declare_framework("megatron")
        chunks, *restored = self._built
        return ScriptObjects(Roots({}, list(chunks), restored=[*restored, self]), is_sharded=True)

    @functools.cached_property
    def _state(self) -> Any:
        from .state import MegatronState

        return MegatronState(*self._built)

    def save(self, folder: Path) -> None:
        module, (chunks, optimizer, _) = self._module, self._built
        if call(module.should_disable_forward_pre_hook, module.get_args(), optimizer=optimizer):  # the next step would gather them
            call(module.force_param_sync, chunks, optimizer=optimizer)
        self._state.save(folder, self._counters)

    def resume(self, folder: Path) -> None:
        self._counters = self._state.load(folder)
        self._settings.set_counters(self._counters)

    def _fixed_size(self) -> str | None:
        """Why no other number of replicas can resume."""
        get = self._settings.get
        if get("dataloader_type") == "cyclic":
            return "Megatron's cyclic data loader deals the samples by the number of replicas"
        if get("rampup_batch_size") or get("step_batch_size_schedule") or get("decrease_batch_size_if_needed"):
            return "Megatron's global batch changes during training"
        if get("num_distributed_optimizer_instances", 1) > 1 or "dist" in str(get("optimizer")) or get("use_layer_wise_distributed_optimizer"):
            return "this optimizer's state is tied to the number of replicas"
        return None

    def world_sizes(self) -> tuple[list[int], str]:
        from megatron.core import parallel_state

        get, size, reason = self._settings.get, dist.get_world_size(), self._fixed_size()
        if reason:
            return [size], reason
        replicas = parallel_state.get_data_parallel_world_size()
        of_experts = size // parallel_state.get_expert_data_parallel_world_size()
        micro_batches = get("global_batch_size") // get("micro_batch_size")
        counts = [each for each in range(1, micro_batches + 1) if micro_batches % each == 0]
        if get("overlap_grad_reduce") and not (get("ddp_bucket_size") or get("ddp_num_buckets")):
            limit = REPLICAS_OF_ONE_BUCKET_SIZE // parallel_state.get_context_parallel_world_size()
            counts = [each for each in counts if each == replicas or max(each, replicas) <= limit]
        if get("virtual_pipeline_model_parallel_size"):
            stages = parallel_state.get_pipeline_model_parallel_world_size()
            counts = [each for each in counts if each == replicas or micro_batches // each % stages == 0]
        sizes = [each * size // replicas for each in counts]
        return [each for each in sizes if each % of_experts == 0], "Megatron needs whole replicas among which its global batch divides"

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
        """A snapshot has all weights, so nothing is read from the storage if it is the newer one."""
        self._begin(arguments[:3], self._step_to_load())
        if not self._counters:
            return plain(*arguments, **named)
        return self._counters["iteration"], self._counters["num_floating_point_operations_so_far"]

    def _step_to_load(self) -> int:
        from megatron.training import checkpointing

        get = self._settings.get
        tracker = checkpointing.get_checkpoint_tracker_filename(get("load")) if get("load") and not get("finetune") else ""
        text = Path(tracker).read_text(errors="replace").strip() if os.path.isfile(tracker) else ""
        state = Path(tracker).with_name("latest_train_state.pt") if tracker else None
        if state and state.is_file() and hasattr(checkpointing, "read_train_state"):  # from 0.21 on, Megatron prefers this tracker
            saved = torch.load(state, map_location="cpu", weights_only=True)
            text = "" if saved.get("release") else str(int(saved["step"]))
        return int(get("ckpt_step") or (text if text.isdigit() else 0))

    def _begin(self, built: tuple[Any, ...], step: int) -> None:
        get = self._settings.get
        self._built, self.device = built, torch.device("cuda", torch.cuda.current_device())
        self.name = " ".join(f"{name}={get(name)}" for name in (*NAMING, *filter(get, NAMING_IF_SET)))
        self.output_folder, self.reshards = get("save"), not self._fixed_size()
        self.begin(step, get("train_iters"))

    def _train_step(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        self.begin_step()
        result = plain(*arguments, **named)
        self._loss = self._loss_of(result[0])
        self.begin_tail()
        return result

    def _loss_of(self, losses: Mapping[str, Any]) -> Any:
        """Only the last stage of a pipeline has it, and a run shows that of any rank."""
        from megatron.core import parallel_state

        loss = losses.get("lm loss", next(iter(losses.values()), None))
        if not self._named.get("pg_collection") and parallel_state.get_pipeline_model_parallel_world_size() > 1:
            loss = torch.zeros(1, device=self.device) + (0.0 if loss is None else loss.reshape(-1)[:1])
            dist.all_reduce(loss, group=parallel_state.get_pipeline_model_parallel_group())
        return loss

    def _end_step(self, plain: Function, model: Any, optimizer: Any, scheduler: Any, step: int, flops: Any, *more: Any, **named: Any) -> Any:
        self._counters = {**self._settings.counters(), "iteration": step, "num_floating_point_operations_so_far": flops}
        before, self._samples = self._samples, self._counters["consumed_train_samples"]
        self._count(self._samples - before, flops)
        self.commit_step(step, self._loss, self._samples - before, tail=True)
        exits = plain(model, optimizer, scheduler, step, flops, *more, **named)
        if exits:
            self._stop_early(step, f"Megatron has made its planned exit after iteration {step} of {self._settings.get('train_iters')}")
        return exits

    def _count(self, samples: int, flops: float) -> None:
        """flops: Megatron's own count, of all ranks and all steps so far"""
        get, before, self._flops = self._settings.get, self._flops, flops
        is_16_bit = bool(get("bf16") or get("fp16")) and not (get("fp8") or get("fp4"))
        tokens = 0 if get("sft") else samples * (get("seq_length") or 0)  # packed conversations differ in length
        utilization.RATE.add(tokens, 0 if before is None else (flops - before) / dist.get_world_size(), is_16_bit)

    def _save_checkpoint(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        self.script_saves()
        result = plain(*arguments, **named)
        if dist.get_rank() == 0:
            own_saves.saved("--load", self._step_to_load())  # an asynchronous save moves the tracker only when it is complete
        return result
