"""Loops on Lightning Fabric, which is installed as `lightning.fabric` or as `lightning_fabric`."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any, Callable

from torch.utils.data import DistributedSampler

from ..._private_names import has, lightning
from ...run import Run
from . import passes
from .framework import Framework
from .inventory import Inventory, parts_of

REPLICATED = ("DDPStrategy", "SingleDeviceStrategy")
PRECISIONS = ("Precision", "MixedPrecision", "HalfPrecision", "DoublePrecision")


def install(wrappers: Any) -> None:
    """Called before the script's set-up, perhaps while Fabric is being imported."""
    package = wrappers.__name__.rpartition(".")[0]
    of_wrappers = {owner: names for owner, names in lightning.FABRIC.items() if owner.startswith("wrappers")}
    if all(map(has, lightning.entries(package, of_wrappers))):  # otherwise `objection` names what is missing
        passes.follow(wrappers._FabricDataLoader, _begin)


def _begin(loader: Any, is_new: bool, iterate: Callable[[Any], Iterator[Any]]) -> Iterator[Any]:
    wrappers = sys.modules[type(loader).__module__]
    if is_new:
        wrappers._set_sampler_epoch(loader._dataloader, loader._num_iter_calls)
        loader._num_iter_calls += 1
    batches = iterate(loader._dataloader)
    move = sys.modules[f"{wrappers.__package__}.utilities"].move_data_to_device
    return batches if loader.device is None else (move(batch, loader.device) for batch in batches)


class OnFabric(Framework):
    """Wraps a `Fabric`.

    package: the name of Fabric's package
    """

    def __init__(self, owner: Any, package: str) -> None:
        super().__init__(owner)
        self._package = package
        self._scaler = getattr(owner.strategy.precision, "scaler", None)
        self._inventory = Inventory(())

    def objection(self) -> str | None:
        unknown = lightning.missing_in(self._package, lightning.FABRIC)
        strategy, precision = type(self.owner.strategy).__name__, type(self.owner.strategy.precision).__name__
        if unknown or (strategy in REPLICATED and precision in PRECISIONS):
            return unknown
        return f"Fabric is set up with {strategy} and {precision}"

    def survey(self, inventory: Inventory) -> None:
        super().survey(inventory)
        self._inventory = inventory
        inventory.add("scaler", self._scaler)
        inventory.add("callbacks", tuple(self.owner._callbacks))
        for number, logger in enumerate(self._boards()):
            inventory.keep(f"logger{number}", logger, "_version")  # a new rank 0 would begin the next version
        self.patches.wrap(self.owner, "log_dict", lambda plain, *arguments, **named: self.log_once(self._log, plain, *arguments, **named))

    def _log(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> None:
        """Values that are still in a buffer when rank 0 dies would be missing."""
        plain(*arguments, **named)
        for logger in self._boards():
            logger.experiment.flush()

    def _boards(self) -> list[Any]:
        return [each for each in self.owner.loggers if type(each).__name__ == "TensorBoardLogger"]

    def join(self, run: Run) -> None:
        super().join(run)
        strategy = self.owner.strategy
        if hasattr(strategy, "parallel_devices"):
            strategy.parallel_devices[run.local_rank] = run.device
            strategy._set_world_ranks()
        for layer in self._inventory.layers:
            if vars(layer).get("_device") is not None and layer._device.type == "cuda":
                vars(layer)["_device"] = run.device
        for source in self._inventory.sources.values():
            if vars(source.loader).get("_device") is not None:
                source.loader._device = run.device
            _rebind(source.loader, run)


def _rebind(part: Any, run: Run) -> None:
    """Fabric has given the rank to the loader's sampler, and to the function that seeds its workers."""
    if isinstance(part, DistributedSampler) and part.num_replicas == run.world_size:
        part.rank = run.rank
    seeding = getattr(getattr(part, "worker_init_fn", None), "keywords", {})
    if "rank" in seeding:
        seeding["rank"] = run.rank
    for _, inner in parts_of(part):
        _rebind(inner, run)
