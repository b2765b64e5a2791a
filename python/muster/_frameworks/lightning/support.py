"""The obstacles that keep a release or a set-up of Lightning from a recovery level."""

from __future__ import annotations

import inspect
import os
from collections.abc import Iterator
from typing import Any

from ..._private_names import lightning as private
from ..._recovery.levels import Level, Obstacle
from .. import ddp, shards, zero
from .package import Package

PRECISIONS = ("Precision", "MixedPrecision", "HalfPrecision", "DoublePrecision")

# They replace or swap weights, optimizers or loaders while training runs. Not every version has all of them.
CALLBACKS = (
    "BaseFinetuning",
    "BatchSizeFinder",
    "LearningRateFinder",
    "ModelPruning",
    "SpikeDetection",
    "StochasticWeightAveraging",
    "ThroughputMonitor",
    "WeightAveraging",
)
RESTORING_CALLBACKS = ("BatchSizeFinder", "LearningRateFinder", "ModelPruning")  # a resume cannot repeat what they have done either


def is_sharded(package: Package, trainer: Any) -> bool:
    return type(trainer.strategy) is package.root.strategies.ModelParallelStrategy


def has_shards(package: Package, trainer: Any) -> bool:
    """Whether Muster saves each rank's shards, because the strategy's own save would gather or copy them."""
    return isinstance(trainer.strategy, (package.root.strategies.FSDPStrategy, package.root.strategies.ModelParallelStrategy))


def output_folder(trainer: Any) -> str:
    """As the script has named it."""
    named = (getattr(each, "dirpath", None) for each in trainer.checkpoint_callbacks)
    return str(next(filter(None, named), trainer.default_root_dir))


def obstacles(package: Package, trainer: Any) -> Iterator[Obstacle]:
    """What can be told before `fit` builds anything."""
    unknown = package.missing_name()
    if unknown:
        yield Obstacle(unknown)
        return
    if "dataloader_iter" in inspect.signature(trainer.lightning_module.training_step).parameters:
        yield Obstacle("training_step fetches its own batches from dataloader_iter")
    for name in CALLBACKS:
        for each in (each for each in trainer.callbacks if isinstance(each, getattr(package.root.callbacks, name, ()))):
            yield Obstacle(f"Muster cannot undo what the callback {type(each).__name__} does", None if name in RESTORING_CALLBACKS else Level.IN_PLACE)
    for level, find in ((None, _against_both), (Level.IN_PLACE, _against_in_place), (Level.FROM_MEMORY, _against_snapshots)):
        reason = find(package, trainer)
        if reason:
            yield Obstacle(reason, level)


def _world_size() -> int:
    return int(os.environ.get("WORLD_SIZE", "1"))


def _against_both(package: Package, trainer: Any) -> str | None:
    strategy, loops, world_size = trainer.strategy, package.root.loops, _world_size()
    if strategy.root_device.type not in ("cpu", "cuda"):
        return f"Muster does not know the device {strategy.root_device.type}"
    if isinstance(strategy, package.root.strategies.SingleDeviceStrategy) and world_size > 1:
        return f"the Trainer uses one device, and the run has {world_size} ranks"
    if getattr(strategy, "_start_method", "popen") != "popen":
        return "the strategy starts its own processes (use strategy='ddp')"
    if getattr(strategy, "_ddp_comm_state", None) is not None:
        return "DDP's communication hook has a state"
    if type(trainer.fit_loop) is not loops._FitLoop or type(trainer.fit_loop.epoch_loop) is not loops._TrainingEpochLoop:
        return "the script has replaced Lightning's training loop"
    return None


def _against_snapshots(package: Package, trainer: Any) -> str | None:
    strategy, stock = trainer.strategy, package.root.strategies
    if not (isinstance(strategy, (stock.DDPStrategy, stock.SingleDeviceStrategy)) or has_shards(package, trainer)):
        return f"Muster does not know the strategy {type(strategy).__name__}"
    if trainer.world_size != _world_size():
        return f"the Trainer has {trainer.world_size} ranks, and the run has {_world_size()}"
    if getattr(strategy, "load_full_weights", False):
        return "Muster takes no snapshots of Lightning with load_full_weights"
    reason = zero.obstacle(getattr(strategy, "config", None) or {})
    reason = reason or (shards.obstacle() if isinstance(strategy, stock.FSDPStrategy) else None)
    return reason or private.missing_in(package.name, private.SNAPSHOTS)


def _against_in_place(package: Package, trainer: Any) -> str | None:
    module = trainer.lightning_module
    reason = _strategy(package, trainer) or ddp.own_parameters(module)
    if reason:
        return reason
    if type(trainer.precision_plugin) not in [getattr(package.root.plugins, name) for name in PRECISIONS]:
        return f"Muster does not know the precision plugin {type(trainer.precision_plugin).__name__}"
    if type(trainer.strategy.checkpoint_io).__name__ == "AsyncCheckpointIO":
        return "AsyncCheckpointIO may lose a checkpoint that ModelCheckpoint counts on"
    return None


def _strategy(package: Package, trainer: Any) -> str | None:
    strategy, stock = trainer.strategy, package.root.strategies
    if type(strategy) not in (stock.DDPStrategy, stock.ModelParallelStrategy, stock.SingleDeviceStrategy):
        return f"Muster does not know the strategy {type(strategy).__name__}"
    devices = getattr(strategy, "parallel_devices", [strategy.root_device])
    if any(device.index not in (None, index) for index, device in enumerate(devices)):
        return "the Trainer names its own GPUs (use CUDA_VISIBLE_DEVICES)"
    if type(strategy) is stock.SingleDeviceStrategy:
        return None
    if type(strategy.cluster_environment) is not package.part("plugins.environments").TorchElasticEnvironment:
        return f"the Trainer takes its ranks from {type(strategy.cluster_environment).__name__}"
    return None


def why_unsupported_optimizers(trainer: Any) -> str | None:
    """What only `configure_optimizers` and the hooks before it show."""
    for optimizer in trainer.optimizers:
        if type(optimizer).__name__ == "_MockOptimizer":
            return "configure_optimizers returns no optimizer"
        if hasattr(optimizer, "consolidate_state_dict"):
            return f"{type(optimizer).__name__} is bound to one process group"
    return ddp.own_parameters(trainer.lightning_module)
