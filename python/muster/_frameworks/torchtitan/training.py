"""The events of one call of torchtitan's `Trainer.train`."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist

from ..._agent import utilization
from ..._objects import ownership
from ..._objects.graph import Roots
from ..._patching import Patches
from ..._recovery import own_saves
from ...adapters import Obstacle, Training
from ...adapters._script_objects import ScriptObjects
from ...adapters._snapshots import Terms
from . import data
from .state import TitanState

MESH_AXES = ("dp_replicate", "cp", "tp", "pp", "ep")


class TitanTraining(Training):
    _terms = Terms(is_bound_to_name=True)

    def __init__(self, trainer: Any) -> None:
        super().__init__(_name(trainer), trainer.engine.device, trainer.config.dump_folder)
        self._trainer, self._engine = trainer, trainer.engine
        self._state = TitanState(trainer)
        self._logged_loss: float | torch.Tensor | None = None
        self._has_resumed = False
        self._fixed_size = self._why_fixed_size()
        self.reshards = not self._fixed_size

    # ---- for the driver

    def obstacles(self) -> Iterator[Obstacle]:
        config = self._trainer.config
        if "fake" in config.comm.backend:
            yield Obstacle(f"comm.backend is {config.comm.backend}")
        if not self._trainer.dataloader.state_dict():
            yield Obstacle(f"the state_dict of {type(self._trainer.dataloader).__name__} is empty, so the data would begin again")

    def objects(self) -> dict[str, Any]:
        return {"model": self._state.model}

    def _tuned_objects(self) -> dict[str, Any]:
        optim = self._engine.optim
        optimizers = {f"optimizer{at or ''}": each for at, each in enumerate(optim.optimizers)}
        return {**optimizers, **{f"scheduler{at or ''}": each for at, each in enumerate(optim.lr_schedulers)}}

    def _script_objects(self) -> ScriptObjects:
        ownership.declare_framework("torchtitan")
        held = {"trainer": self._trainer, "engine": self._engine}
        return ScriptObjects(Roots({}, [self._state.model], restored=[*self._state.restored(), self], held=held), is_sharded=True)

    def save(self, folder: Path) -> None:
        if hasattr(self._trainer.metrics_processor, "flush"):  # 0.5 logs a step during the next, which a resume from here would omit
            self._trainer.metrics_processor.flush()
        self._state.save(folder)

    def resume(self, folder: Path) -> None:
        self._state.load(folder)
        self._has_resumed = True

    def _why_fixed_size(self) -> str | None:
        """Why no other number of replicas can resume."""
        if not data.is_divisible(self._trainer):
            return f"the position of this {type(self._trainer.dataloader).__name__} fits only as many replicas as have read it"
        if self._trainer.config.parallelism.data_parallel_shard_degree != -1 or self._engine.parallelism_context.ep > 1:
            return "the recipe sets data_parallel_shard_degree or expert_parallel_degree"
        return None

    def world_sizes(self) -> tuple[list[int], str]:
        meshes, size, reason = self._engine.parallelism_context, dist.get_world_size(), self._fixed_size
        if reason:
            return [size], reason
        turns, replicas = self._state.streams * self._state.accumulation, meshes.dp_replicate * meshes.dp_shard
        least = 2 if meshes.dp_shard > 1 and meshes.dp_replicate > 1 else 1  # else HSDP would become another kind of parallelism
        counts = [each for each in range(least * meshes.dp_replicate, turns + 1, meshes.dp_replicate) if turns % each == 0]
        return [each * size // replicas for each in counts], "torchtitan needs whole replicas among which the microbatches of a step divide"

    # ---- torchtitan's calls

    def hooks(self) -> Patches:
        """The hooks are set on the objects, so they also enclose the methods of subclasses."""
        patches, metrics = Patches(), self._trainer.metrics_processor
        patches.wrap(self._engine, "load_checkpoint", self._load_checkpoint)
        patches.wrap(self._engine, "save_checkpoint", self._save_checkpoint)
        patches.wrap(self._trainer, "train_step", self._train_step)
        patches.wrap(metrics, "log_async" if hasattr(metrics, "log_async") else "log", self._log)
        module = sys.modules.get("torchtitan.observability.metrics")
        if hasattr(module, "compute_training_performance_metrics"):
            patches.wrap(module, "compute_training_performance_metrics", self._performance)
        return patches

    def _load_checkpoint(self, plain: Callable[[], bool]) -> bool:
        """A snapshot has all weights, so nothing is read from the storage if the snapshot is newer."""
        step, total = self._step_to_load(), self._trainer.config.training.steps
        if step is None:
            has_loaded = plain()
            self.begin(self._engine.num_completed_steps, total)
            return has_loaded or self._has_resumed
        self.begin(step, total)
        return self._has_resumed or plain()

    def _step_to_load(self) -> int | None:
        """Returns None if only the checkpoint itself has its step."""
        options = self._trainer.config.checkpointer
        if options is None:
            return 0
        step = int(self._engine.checkpointer._find_load_step() if options.load_step == -1 else options.load_step)
        is_foreign = step < 0 and options.initial_load_path and not options.initial_load_model_only
        return None if is_foreign or "train_state" in options.exclude_from_loading else max(step, 0)

    def _train_step(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self.begin_step()
        self._logged_loss = None
        result = plain(*arguments, **named)
        self.commit_step(self._engine.num_completed_steps, self._logged_loss, self._sequences(), tail=True)
        return result

    def _log(self, plain: Callable[..., Any], step: int, global_avg_loss: Any, *arguments: Any, **named: Any) -> Any:
        """A rank's own loss is only its share of the mean, which torchtitan adds up in the steps that it logs."""
        self._logged_loss = global_avg_loss
        stages = self._engine.parallelism_context.get_optional_mesh("pp")
        if stages is not None:  # only the last stage has a loss, and a run shows the loss of any rank
            own = global_avg_loss if self._engine.pp_has_last_stage else 0.0
            self._logged_loss = torch.zeros(1, dtype=torch.float32, device=self._engine.device) + own
            dist.all_reduce(self._logged_loss, group=stages.get_group())
        return plain(step, global_avg_loss, *arguments, **named)

    def _performance(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """Reports torchtitan's own rates, for one GPU. torchtitan leaves out the utilization of a quantized model."""
        rates = plain(*arguments, **named)
        precision = getattr(self._engine, "precision", None)  # from 0.5 on
        dtype = getattr(precision, "param_dtype", None) or getattr(self._trainer.config.training, "mixed_precision_param", "")
        is_16_bit = "mfu_percent" in rates and "16" in str(dtype)
        utilization.report(rates.get("tokens_per_second", 0) * dist.get_world_size(), rates.get("tflops", 0) * 1e12, is_16_bit)
        return rates

    def _save_checkpoint(self, plain: Callable[..., bool], *arguments: Any, **named: Any) -> bool:
        has_saved = plain(*arguments, **named)
        if has_saved:
            self.script_saves()
            if dist.get_rank() == 0:
                own_saves.saved("checkpoint", self._step_to_load() or 0)  # an asynchronous save counts only when it is complete
        return has_saved

    def _sequences(self) -> float:
        """Returns how many sequences of full length the tokens of a step make, on all ranks."""
        trainer, config, mesh = self._trainer, self._trainer.config, self._engine.parallelism_context
        microbatches = trainer.gradient_accumulation_steps * trainer.num_pp_microbatches * mesh.dp_replicate * mesh.dp_shard
        return float(microbatches * config.training.num_tokens_per_microbatch_per_dp_rank / data.sequence_length(config))


def _name(trainer: Any) -> str:
    """A snapshot fits one mesh, except for its number of shards, and must not override a later request to load something else."""
    engine, options = trainer.engine, trainer.config.checkpointer
    sizes = {axis: getattr(engine.parallelism_context, axis) for axis in MESH_AXES}
    words = [type(engine.model_config).__qualname__.partition(".")[0], *(f"{axis}={size}" for axis, size in sizes.items() if size > 1)]
    if options and options.load_step != -1:
        words.append(f"load_step={options.load_step}")
    if options and options.exclude_from_loading:
        words.append(f"exclude_from_loading={','.join(options.exclude_from_loading)}")
    return " ".join(words)
