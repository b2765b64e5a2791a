"""Resumes Hugging Face's Trainer from memory. A snapshot is taken when Trainer is about to fetch a step's batches, so nothing of the
step before is left to do."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import transformers.trainer
from transformers import TrainerState

from ..._patching import Patches
from ..._position.positions import DataPosition
from ..._recovery import rank, stop
from ..._state.ddp_ignored import IgnoredState
from ...adapters._restarted import Restarted
from ...adapters._script_objects import ScriptObjects, other_models
from ...adapters._snapshots import Snapshots
from .. import accelerate_state, zero
from . import objects, own_skip, snapshot_files, support
from .batch import GlobalBatch
from .hooks import LoopHooks, Method
from .progress import SUMS, Origin
from .resuming import GlobalStep, Position

CONSTANT_MODELS = ("ref_model", "teacher_model", "reward_model")  # of TRL
REPLICATED_OPTIMIZERS = ("torch.optim.", "bitsandbytes.", "transformers.")  # other optimizers may have per-rank state


def _save_gathers(trainer: Any) -> bool:
    if trainer.is_deepspeed_enabled:
        return bool(support.deepspeed_config(trainer).is_zero3() and trainer.model_wrapped.zero_gather_16bit_weights_on_model_save())
    return bool(trainer.is_fsdp_enabled and "FULL" in str(trainer.accelerator.state.fsdp_plugin.state_dict_type))


class TrainerSnapshots(LoopHooks):
    """Takes and restores the snapshots of one call of `train()`."""

    def __init__(self, trainer: Any, level: Restarted, snapshots: Snapshots, patches: Patches) -> None:
        super().__init__(trainer, patches)
        self._level, self.snapshots = level, snapshots
        self._resuming = patches.enter_context(Patches())
        self._position, self._loads = DataPosition(), snapshot_files.Loads(trainer)
        snapshots.run.register(data=self._position.state(snapshots.run))
        self._origin, self._first_world_size = Origin(), trainer.args.world_size
        self._samples = self._global_batch()
        self._epoch = self._steps = 0  # the position
        self._loss: Any = 0.0  # summed since the last log line
        self._lacking_loss = 0.0  # the part of that loss that Trainer's sum lacks
        self._install()
        self._has_settings = False
        patches.wrap(transformers.trainer, "deepspeed_load_checkpoint", self._before_load)

    def _before_load(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        self._note_settings()
        return plain(*arguments, **named)

    def _note_settings(self) -> None:
        """Trainer makes its optimizer and its scheduler only within `train()`."""
        trainer, has_settings, self._has_settings = self._trainer, self._has_settings, True
        if not has_settings:
            self.snapshots.note_settings({"model": trainer.model, "optimizer": trainer.optimizer, "scheduler": trainer.lr_scheduler})

    # ---- resuming

    def checkpoint(self, own_step: float) -> str | None:
        """The snapshot as a `resume_from_checkpoint`, unless the script's own checkpoint is newer."""
        trainer, snapshots, resuming = self._trainer, self.snapshots, self._resuming
        own_skip.note_source(self._position, trainer, own_step)
        is_resized = snapshots.world_size != trainer.args.world_size
        snapshots.prefer_newer(own_step, reshards=is_resized and self._can_convert())
        if not snapshots.step:
            self._patches.wrap(trainer, "_load_optimizer_and_scheduler", self._before_load)
            return None
        chosen, folder = snapshots.output, snapshots.unpack()
        record = snapshots.record
        if snapshots.output != chosen:
            rank.say_for_all(f"training continues in {snapshots.output.path}, although the script has now chosen {chosen.path}")
            if os.path.abspath(trainer.args.output_dir) != snapshots.output.path:
                trainer.args.output_dir = snapshots.output.path
        if is_resized:
            rank.say_for_all(f"converting the snapshot of {snapshots.world_size} ranks to DeepSpeed's universal checkpoint")
            zero.convert(folder, resuming)
        zero.map_weights(folder, resuming)
        if record["samples"] != self._samples and record["first_world_size"] != self._first_world_size:
            self._keep_global_batch(record["first_world_size"])
        self._epoch, self._steps, self._origin = record["epoch"], record["steps"], Origin(*record["origin"])
        snapshots.resume_position("data")
        own_skip.follow(self._position, trainer, snapshots.step)
        snapshot_files.read_at_resume(trainer, folder, resuming)
        resuming.wrap(trainer, "_load_optimizer_and_scheduler", self._before_load)
        resuming.wrap(TrainerState, "load_from_json", self._load_state)
        for option in ("restore_callback_states_from_checkpoint", "eval_on_start"):
            resuming.set(trainer.args, option, False)
        self._patches.set(trainer.args, "ignore_data_skip", False)
        self._patches.skip(trainer, "_load_rng_state")
        self._loads.follow(resuming)
        return str(folder.path)

    def _load_state(self, plain: Method, path: str) -> Any:
        state = plain(path)
        state.global_step = GlobalStep(state.global_step, Position(self._epoch, self._steps, self._origin))
        return state

    def _resume(self) -> None:
        trainer, record = self._trainer, self.snapshots.record
        self._loads.undo_callbacks()
        vars(trainer).update(record["sums"])
        self._loss = record["loss"]
        if hasattr(trainer, "_tr_loss"):
            trainer._tr_loss.fill_(self._loss)
        else:
            self._lacking_loss = self._loss
        if record["optimizer"]:
            trainer.optimizer.load_state_dict(record["optimizer"])
        self._ignored().load_state_dict(record.get("ignored", {}))
        self._resuming.close()
        self.snapshots.resumed()

    def _ignored(self) -> IgnoredState:
        trainer = self._trainer
        return IgnoredState(None if snapshot_files.is_sharded(trainer) else trainer.model, [accelerate_state.inner(trainer.optimizer)])

    # ---- another number of ranks

    def _global_batch(self) -> int:
        args = self._trainer.args
        return int(args.per_device_train_batch_size * args.gradient_accumulation_steps * args.world_size)

    def _can_convert(self) -> bool:
        """TRL's online trainers keep batches of each rank."""
        trainer = self._trainer
        if not trainer.is_deepspeed_enabled or trainer.accelerator.split_batches or support.foreign_subclass(trainer):
            return False
        config = support.deepspeed_config(trainer)
        return bool(config.get_value("zero_optimization.stage")) and "tensor_parallel" not in config.config

    def _keep_global_batch(self, first_world_size: int) -> None:
        trainer, args = self._trainer, self._trainer.args
        GlobalBatch(trainer, first_world_size, args.world_size).apply(self._patches, rank.say_for_all)
        self._first_world_size, self._samples = first_world_size, self._global_batch()
        config = support.deepspeed_config(trainer)
        config.config.update(gradient_accumulation_steps=args.gradient_accumulation_steps, train_batch_size=self._samples)
        config.config.update(train_micro_batch_size_per_gpu=args.per_device_train_batch_size)
        config.mismatches[:] = [each for each in config.mismatches if "train_batch_size=" not in each]

    def world_sizes(self) -> tuple[list[int], str]:
        if not self._can_convert():
            return [self._trainer.args.world_size] if self._trainer.is_deepspeed_enabled else [], zero.SAME_RANKS
        sizes = [size for size in range(1, self._samples + 1) if self._samples % size == 0]
        return sizes, f"the number of ranks must divide DeepSpeed's global batch of {self._samples}"

    # ---- Trainer's loop

    def _train_begins(self, plain: Method, args: Any, state: Any, control: Any) -> Any:
        trainer, snapshots = self._trainer, self.snapshots
        if snapshots.step:  # to the script this is still its first call
            vars(trainer).update({name: self._origin.step for name, value in vars(trainer).items() if isinstance(value, GlobalStep)})
            state.global_step = snapshots.step
            state.compute_steps(args, state.max_steps)  # the intervals of logs, evaluations and saves are the script's
            self._loads.callbacks_begin()
        else:
            self._origin, self._epoch = Origin(state.global_step), state.global_step // self._plan[1]
        self._note_settings()
        snapshots.watch(self._objects)
        control = plain(args, state, control)
        snapshots.hooks_are_set()
        return control

    def _objects(self) -> ScriptObjects:
        trainer, is_sharded = self._trainer, snapshot_files.is_sharded(self._trainer)
        callbacks: dict[str, Any] = {}
        for each in trainer.callback_handler.callbacks:
            if not type(each).__module__.startswith("muster."):
                callbacks[f"{type(each).__name__}{sum(type(other) is type(each) for other in callbacks.values()) or ''}"] = each
        constant = [getattr(trainer, name, None) for name in CONSTANT_MODELS[getattr(trainer.args, "sync_ref_model", False) :]]
        optimizer = accelerate_state.inner(trainer.optimizer)
        roots = objects.roots(trainer, callbacks, {"optimizer": optimizer})
        roots = roots._replace(
            optimizers=[] if is_sharded else roots.optimizers,
            restored=[*roots.restored, *constant, *([optimizer, getattr(optimizer, "optimizer", None)] if is_sharded else [])],
            ignored={**roots.ignored, "trainer": (*roots.ignored["trainer"], "_last_loaded_step")},  # a new vLLM needs the weights
        )
        return ScriptObjects(roots, is_sharded, other_models(trainer.model, [trainer, *callbacks.values()], constant))

    def _epoch_begins(self, plain: Method, args: Any, state: Any, control: Any) -> Any:
        control = plain(args, state, control)
        if self._epochs > 1:
            self._epoch, self._steps = self._epoch + 1, 0
        elif self.snapshots.step:
            self._resume()
        return control

    def _batches(self, loader: Any, skip: int) -> Iterator[Any]:
        skip = 0 if self.snapshots.step else skip
        self._steps += skip // self._trainer.args.gradient_accumulation_steps
        return self._position.iterate(loader, self._epoch, skip=skip)

    def _step_begins(self) -> None:
        self._level.begin_step()
        if not self._steps:  # an epoch's first batch waits for the loader's workers to start
            self._level.begin_tail()
        self._steps += 1

    def _after_step(self, plain: Method, running_loss: Any, grad_norm: Any, *others: Any, **named: Any) -> Any:
        if self._lacking_loss:
            running_loss += self._lacking_loss
        self._loss, self._lacking_loss = running_loss, 0.0
        return plain(running_loss, grad_norm, *others, **named)

    def avoid_gathering_save(self) -> None:
        """At a stop. A script that saves no checkpoints may have no room for the whole model, so its step goes only into a snapshot."""
        if self._trainer.args.save_strategy == "no" and _save_gathers(self._trainer):
            self._patches.wrap(self._trainer, "_save_checkpoint", self._stop_at_snapshot)

    def _stop_at_snapshot(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        if stop.is_over() or not self.save(last=True):
            return plain(*arguments, **named)
        stop.end(f"stopped after step {self._trainer.state.global_step}, which is saved in a snapshot")
        return None

    def save(self, last: bool = False) -> bool:
        return self.snapshots.save(self._trainer.state.global_step, self.write, last)

    def write(self, folder: Path) -> dict[str, Any]:
        trainer = self._trainer
        snapshot_files.write(trainer, folder)
        kind = type(accelerate_state.inner(trainer.optimizer))
        is_saved = trainer.args.process_index == 0 or snapshot_files.is_sharded(trainer) or kind.__module__.startswith(REPLICATED_OPTIMIZERS)
        return {
            "epoch": self._epoch,
            "steps": self._steps,
            "origin": tuple(self._origin),
            "first_world_size": self._first_world_size,
            "samples": self._samples,
            "loss": float(self._loss),
            "sums": {name: getattr(trainer, name) for name in (*SUMS, "current_flos")},
            "optimizer": None if is_saved else trainer.optimizer.state_dict(),
            "ignored": self._ignored().state_dict(),
        }
