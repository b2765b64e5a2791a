"""Resumes Lightning's Trainer from memory. A snapshot is taken when the loop is about to fetch a step's first batch."""

from __future__ import annotations

import math
import os
import warnings
from pathlib import Path
from typing import Any, Callable

import torch

from ..._groups.spread import gather
from ..._objects.packing import Packer
from ..._patching import Patches
from ..._recovery import rank
from ..._state import ddp_ignored, extra_states
from ...adapters._restarted import Restarted
from ...adapters._script_objects import ScriptObjects, other_models
from ...adapters._snapshots import Snapshots
from .. import shards, zero
from . import hyperparameters, support
from .batches import Batches
from .loggers import RestartedLogs
from .metrics import Metrics
from .own_checkpoints import step_of
from .own_state import OwnState
from .package import Package

Method = Callable[..., Any]

CHECKPOINT = "last.ckpt"


class LightningSnapshots:
    """Takes and restores the snapshots of one call of `fit`, from its `setup` hook on.

    asked: the script's `ckpt_path`"""

    def __init__(self, package: Package, trainer: Any, level: Restarted, snapshots: Snapshots, asked: Any, patches: Patches) -> None:
        self._package, self._trainer, self._level, self.snapshots = package, trainer, level, snapshots
        self._is_deepspeed = isinstance(trainer.strategy, package.root.strategies.DeepSpeedStrategy)
        self._is_ddp = isinstance(trainer.strategy, package.root.strategies.DDPStrategy) and not self._is_deepspeed
        self._has_shards = support.has_shards(package, trainer)
        snapshots.prefer_newer(step_of(asked), own_path=asked)
        if snapshots.step:
            self._folder = snapshots.unpack()
            patches.wrap(trainer._checkpoint_connector, "resume_start", self._read)
            while_resuming = patches.enter_context(Patches(when=lambda: bool(snapshots.record)))
            while_resuming.wrap(trainer.strategy, "load_model_state_dict", extra_states.call_trusted)
        self.before_next_batch: Callable[[], None] | None = None  # called once, where a snapshot can be taken
        self._logs = RestartedLogs(package, trainer, patches)
        self.batches = Batches(package, trainer)
        self.batches.install(snapshots.run, patches)  # type: ignore[arg-type]
        patches.wrap(trainer.strategy, "setup", self._set_up)
        patches.wrap(trainer.fit_loop, "on_run_start", self._begin)
        patches.wrap(trainer.fit_loop.epoch_loop, "advance", self._advance)

    def _set_up(self, plain: Method, *arguments: Any, **named: Any) -> None:
        """The strategy makes the optimizers, which Lightning loads next."""
        plain(*arguments, **named)
        trainer = self._trainer
        optimizers = {f"optimizer{at}": each for at, each in enumerate(trainer.optimizers)}
        schedulers = {f"scheduler{at}": each.scheduler for at, each in enumerate(trainer.lr_scheduler_configs)}
        self.snapshots.note_settings({"model": trainer.lightning_module, **optimizers, **schedulers})

    def _own_files(self) -> Patches:
        """Each host has its own folder, and the script's `CheckpointIO` is for its own checkpoints."""
        patches, strategy = Patches(), self._trainer.strategy
        patches.wrap(strategy, "broadcast", lambda plain, obj, src=0: obj if isinstance(obj, Path) else plain(obj, src))
        patches.set(strategy.checkpoint_io, "save_checkpoint", lambda checkpoint, path, **_: torch.save(checkpoint, path))
        return patches

    def _read(self, plain: Method, *_: Any, **named: Any) -> None:
        with self._own_files() as patches, extra_states.trusted():  # DeepSpeed loads the model here
            if shards.are_in(self._folder):
                patches.set(self._trainer.strategy, "load_checkpoint", self._read_shards)
            plain(self._folder.path / CHECKPOINT, **dict.fromkeys(named.keys() & {"weights_only"}, False))
        loaded = self._trainer._checkpoint_connector._loaded_checkpoint
        loaded["loops"]["fit_loop"]["state_dict"].pop("combined_loader", None)  # the record has the position
        hyperparameters.reveal(self._trainer, loaded)
        self._return_to_folders({} if self.snapshots.is_foreign else loaded.get("callbacks", {}))
        if self._is_ddp:
            ddp_ignored.keep_own(self._trainer.lightning_module, loaded["state_dict"])
        warnings.filterwarnings("ignore", ".*resuming from a checkpoint that ended before the epoch ended")

    def _return_to_folders(self, states: dict[str, Any]) -> None:
        """`ModelCheckpoint` forgets its best models if its folder has another name, as when it is named after a logger or the time."""
        for saver in self._trainer.checkpoint_callbacks:
            folder = states.get(saver.state_key, {}).get("dirpath")
            if gather(bool(folder) and ("://" in folder or os.path.isdir(folder)))[0]:
                saver.dirpath = folder

    def _read_shards(self, path: Path, **_: Any) -> Any:
        shards.load(self._trainer.strategy.model, self._trainer.optimizers, self._folder)
        return torch.load(path, weights_only=False, map_location="cpu")

    def _write_shards(self, folder: Path) -> None:
        """Hooks get a checkpoint without weights, as they do from FSDP on all ranks but the first."""
        trainer = self._trainer
        with Patches() as patches:
            for name in ("lightning_module_state_dict", "optimizer_state"):
                patches.set(trainer.strategy, name, lambda *_: {})
            checkpoint = hyperparameters.dump(trainer)
        shards.save(trainer.strategy.model, trainer.optimizers, folder)
        if trainer.is_global_zero:
            torch.save(checkpoint, folder / CHECKPOINT)

    def _ignored(self) -> ddp_ignored.IgnoredState:
        return ddp_ignored.IgnoredState(self._trainer.lightning_module if self._is_ddp else None, self._trainer.optimizers)

    def _objects(self) -> ScriptObjects:
        trainer, module = self._trainer, self._trainer.lightning_module
        roots = OwnState(self._package, trainer).roots()
        owners = {name: each for name, each in roots.objects.items() if not type(each).__module__.startswith("muster.")}
        optimizers = [*trainer.optimizers, *(getattr(each, "optimizer", None) for each in trainer.optimizers)]
        roots = roots._replace(objects=owners, optimizers=[], restored=[*roots.restored, *optimizers])
        return ScriptObjects(roots, True, other_models(module, trainer.callbacks, []))

    def _begin(self, plain: Method) -> None:
        self._metrics = Metrics(self._package, self._trainer, Packer(bytes_max=math.inf))
        self.snapshots.watch(self._objects)
        plain()
        self.snapshots.hooks_are_set()

    def world_sizes(self) -> tuple[list[int], str]:
        return [self._trainer.world_size] if self._is_deepspeed else [], zero.SAME_RANKS

    def _advance(self, plain: Method, *arguments: Any) -> None:
        if self.snapshots.record:
            self._resume(self.snapshots.record)
        self._level.begin_step()
        call, self.before_next_batch = self.before_next_batch, None
        if call:
            call()
        if not self._trainer.fit_loop.epoch_loop.batch_progress.current.ready:  # an epoch's first batch waits for the loader's workers
            self._level.begin_tail()
        plain(*arguments)

    def _resume(self, record: dict[str, Any]) -> None:
        loop = self._trainer.fit_loop.epoch_loop
        loop.restarting = False  # it would look for a validation to make up for
        self._trainer.fit_loop._restarting = False  # it would skip `ReduceLROnPlateau` in this epoch, whose metrics the record has
        if self._is_deepspeed:
            self._trainer.strategy.deepspeed_engine.micro_steps = record["micro_steps"]
        self._ignored().load_state_dict(record.get("ignored", {}))
        self._logs.load(record.get("logs", {}))
        self.snapshots.resume_position("data")
        self.batches.set_epoch()
        self.batches.resume(record["passes"], within_pass=True)
        self.batches.count_from(loop.batch_progress.current.ready)
        for name in self._metrics.load(record["metrics"]):
            rank.say_for_all(f"the metric `{name}` is not in the snapshot, so it covers only the rest of this epoch")
        self.snapshots.resumed()

    def write(self, folder: Path) -> dict[str, Any]:
        trainer = self._trainer
        engine = trainer.strategy.deepspeed_engine if self._is_deepspeed else None
        if engine and engine.micro_steps % engine.gradient_accumulation_steps():
            self.snapshots.give_up("DeepSpeed carries gradients into the next step if accumulate_grad_batches does not divide an epoch")
        if self.batches.own_state():
            self.snapshots.give_up("a resume would build other loaders with reload_dataloaders_every_n_epochs")
        if self._has_shards:
            self._write_shards(folder)
        else:
            with self._own_files(), zero.saving_snapshot():
                trainer.strategy.save_checkpoint(hyperparameters.dump(trainer), folder / CHECKPOINT)
        record = {"passes": self.batches.passes, "metrics": self._metrics.state(), "micro_steps": engine and engine.micro_steps}
        return {**record, "ignored": self._ignored().state_dict(), "logs": self._logs.state()}
