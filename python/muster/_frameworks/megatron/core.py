"""What the loops of Megatron-LM and Megatron Bridge have in common, since both train the objects of Megatron Core."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist

from ..._agent import utilization
from ..._objects import ownership
from ..._objects.graph import Roots
from ..._patching import Patches
from ..._recovery import levels, own_saves, rank
from ...adapters import Training, restart_as_whole
from ...adapters._script_objects import ScriptObjects
from ...adapters._snapshots import Terms

Function = Callable[..., Any]

# A snapshot fits one model and one layout, and must not override a later request to load something else.
NAMING = ("num_layers", "hidden_size", "num_experts", "tensor_model_parallel_size", "pipeline_model_parallel_size")
NAMING_IF_SET = ("virtual_pipeline_model_parallel_size", "expert_model_parallel_size", "ckpt_step", "override_ckpt_iteration")
REPLICAS_OF_ONE_BUCKET_SIZE = 40  # with more replicas, Megatron's default size of a bucket grows with their number
TRACKER, TRAIN_STATE = "latest_checkpointed_iteration.txt", "latest_train_state.pt"  # both name the newest checkpoint in their folder


class CoreTraining(Training):
    """A subclass hooks its loop, and saves and restores its counters.

    get: returns the setting that has this name in Megatron-LM, or a default
    has_own_groups: the process groups are not those of `parallel_state`"""

    _terms = Terms(is_bound_to_name=True)
    _load_setting: str  # names the folder of the script's checkpoints

    def __init__(self, get: Function, has_own_groups: bool) -> None:
        super().__init__("pretrain", "cpu")
        self._get, self._has_own_groups = get, has_own_groups
        self._built: tuple[Any, ...] = ()  # the chunks of the model, the optimizer and the scheduler
        self._loss: Any = None
        self._flops: float | None = None  # up to the newest step

    def hooks(self) -> Patches:
        raise NotImplementedError

    def follow(self, pretrain: Callable[[], Any], lacking: str | None) -> Any:
        """lacking: why this release does not fit the hooks"""
        if lacking:  # the hooks on its optimizer still count the steps
            restart_as_whole(lacking)
            if rank.hooked():
                rank.say_level(levels.without_snapshots(lacking))
            return pretrain()
        with self.hooks():
            return self.run(pretrain)

    # ---- for the driver

    def objects(self) -> dict[str, Any]:
        return {f"model {number}": each for number, each in enumerate(self._built[0])}

    def _tuned_objects(self) -> dict[str, Any]:
        _, optimizer, scheduler = self._built
        optimizers = getattr(optimizer, "chained_optimizers", [optimizer])
        tuned = {**{f"optimizer{at or ''}": each for at, each in enumerate(optimizers)}, "scheduler": scheduler}
        return {} if getattr(scheduler, "use_checkpoint_opt_param_scheduler", False) else tuned

    def _script_objects(self) -> ScriptObjects:
        ownership.declare_framework("megatron")
        chunks, *restored = self._built
        return ScriptObjects(Roots({}, list(chunks), restored=[*restored, self], held=self._held()), is_sharded=True)

    def _held(self) -> dict[str, Any]:
        """Returns the script's objects to which only the framework may refer, by names that are the same in every process."""
        return {}

    @functools.cached_property
    def _state(self) -> Any:
        from .state import MegatronState

        return MegatronState(*self._built)

    def _fixed_size(self) -> str | None:
        """Why no other number of replicas can resume."""
        get = self._get
        if get("dataloader_type") == "cyclic":
            return "Megatron's cyclic data loader deals the samples by the number of replicas"
        if get("rampup_batch_size") or get("step_batch_size_schedule") or get("decrease_batch_size_if_needed"):
            return "Megatron's global batch changes during training"
        if get("num_distributed_optimizer_instances", 1) > 1 or "dist" in str(get("optimizer")) or get("use_layer_wise_distributed_optimizer"):
            return "this optimizer's state is tied to the number of replicas"
        return None

    def world_sizes(self) -> tuple[list[int], str]:
        from megatron.core import parallel_state

        get, size, reason = self._get, dist.get_world_size(), self._fixed_size()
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

    # ---- the loop's calls

    def _reads_train_state(self) -> bool:
        """Whether the loop prefers the file `TRAIN_STATE` to `TRACKER`."""
        return True

    def _step_to_load(self) -> int:
        get = self._get
        if get("ckpt_step") or get("finetune") or not get("load"):
            return int(get("ckpt_step") or 0)
        tracker, state = Path(get("load"), TRACKER), Path(get("load"), TRAIN_STATE)
        if state.is_file() and self._reads_train_state():
            return step_in(state)
        text = tracker.read_text(errors="replace").strip() if tracker.is_file() else ""
        return int(text) if text.isdigit() else 0

    def _begin(self, built: tuple[Any, ...], step: int) -> None:
        get = self._get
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
        """Only the last stage of a pipeline has the loss, and a run shows the loss of any rank."""
        from megatron.core import parallel_state

        loss = losses.get("lm loss", next(iter(losses.values()), None))
        if not self._has_own_groups and parallel_state.get_pipeline_model_parallel_world_size() > 1:
            loss = torch.zeros(1, device=self.device) + (0.0 if loss is None else loss.reshape(-1)[:1])
            dist.all_reduce(loss, group=parallel_state.get_pipeline_model_parallel_group())
        return loss

    def _commit(self, step: int, samples: int, flops: float, save_and_decide_exit: Callable[[], Any]) -> Any:
        """Returns whether the loop exits."""
        self._count(samples, flops)
        self.commit_step(step, self._loss, samples, tail=True)
        exits = save_and_decide_exit()
        if exits:
            self._stop_early(step, f"Megatron has made its planned exit after iteration {step} of {self._get('train_iters')}")
        return exits

    def _count(self, samples: int, flops: float) -> None:
        """flops: Megatron's own count, of all ranks and all steps so far"""
        get, before, self._flops = self._get, self._flops, flops
        is_16_bit = bool(get("bf16") or get("fp16")) and not (get("fp8") or get("fp4"))
        tokens = 0 if get("sft") else samples * (get("seq_length") or 0)  # packed conversations differ in length
        utilization.RATE.add(tokens, 0 if before is None else (flops - before) / dist.get_world_size(), is_16_bit)

    def _save_checkpoint(self, plain: Function, *arguments: Any, **named: Any) -> Any:
        self.script_saves()
        result = plain(*arguments, **named)
        if dist.get_rank() == 0:
            own_saves.saved(self._load_setting, self._step_to_load())  # an asynchronous save moves the tracker only when it is complete
        return result


def step_in(train_state: Path) -> int:
    """Returns the step from which a checkpoint with this file continues. A release has only weights."""
    saved = torch.load(train_state, map_location="cpu", weights_only=True)
    return 0 if saved.get("release") else int(saved["step"])
