"""Fits a Trainer to the ranks of the run: its devices, and the batch settings that keep the global batch."""

from __future__ import annotations

import os
from collections.abc import Callable
from fractions import Fraction
from typing import Any

from ..._groups.spread import gather
from ..._launch.footprint import run_note
from ..._patching import LASTING, Patches
from ...run import Run
from .batches import batch_size_of
from .package import Package

ALL_DEVICES = ("auto", -1, "-1")
FIRST_BATCH_SIZE = "restart/lightning-batch-size"  # a note; the state is restored only after Lightning has used the settings


def follow_launch(package: Package, first_world_size: Callable[[], int]) -> None:
    """Makes `devices="auto"` mean the ranks of the run. Lightning would count the GPUs, or train a model on each CPU rank."""
    connector = package.part("trainer.connectors.accelerator_connector")._AcceleratorConnector

    @LASTING.around(connector, "__init__")
    def construct(plain: Callable[..., None], self: Any, *arguments: Any, **named: Any) -> None:
        single = isinstance(named.get("strategy"), package.root.strategies.SingleDeviceStrategy)
        automatic = named.get("devices") in ALL_DEVICES and not single
        world_size = int(os.environ["WORLD_SIZE"])
        if automatic:
            named["devices"] = int(os.environ["LOCAL_WORLD_SIZE"])
            named["num_nodes"] = world_size // named["devices"]
            if named.get("strategy") == "auto" and max(world_size, first_world_size()) > 1:
                named["strategy"] = "ddp"
        plain(self, *arguments, **named)
        devices = getattr(self.strategy, "parallel_devices", None)
        meant = len(devices or ()) * getattr(self.strategy, "num_nodes", named.get("num_nodes", 1))
        if devices and meant != world_size and (automatic or meant == first_world_size()):
            _resize(self.strategy, world_size, devices[0])


def bind(trainer: Any, run: Run) -> None:
    """Lightning reads the ranks from the environment each time; the devices it has stored."""
    strategy = trainer.strategy
    if hasattr(strategy, "parallel_devices"):
        _resize(strategy, run.world_size, run.device)
        strategy.parallel_devices[run.local_rank] = run.device
        strategy.set_world_ranks()
    else:
        strategy._root_device = run.device


def _resize(strategy: Any, world_size: int, device: Any) -> None:
    """Lightning takes devices times nodes for the world size, also where the hosts have different numbers of ranks."""
    local = int(os.environ["LOCAL_WORLD_SIZE"])
    count = world_size if world_size % local else local
    strategy.parallel_devices = [device if device.type == "cpu" else type(device)(device.type, index) for index in range(count)]
    strategy.num_nodes = world_size // count
    strategy._configure_launcher()


class BatchSettings:
    """The Trainer's settings that count batches of one rank, as the script has set them."""

    def __init__(self, package: Package, trainer: Any) -> None:
        self._package, self._trainer = package, trainer
        self._accumulation = trainer.accumulate_grad_batches
        names = ("val_check_interval", "limit_train_batches")
        self._counts = {name: getattr(trainer, name) for name in names if type(getattr(trainer, name)) is int}

    def scale(self, run: Run, first_world_size: int) -> None:
        """Sets them for this group, as if the script kept its batch size."""
        self._set(Fraction(first_world_size, run.world_size))

    def follow_loader(self, run: Run, first_world_size: int, patches: Patches) -> None:
        """Sets them again when the script has made its loader, whose batch size may follow the world size."""
        is_first_loader = True

        def follow(plain: Callable[[], Any]) -> Any:
            nonlocal is_first_loader
            loader, is_first, is_first_loader = plain(), is_first_loader, False
            if is_first:
                self._follow(run, first_world_size, batch_size_of(loader))
            return loader

        patches.wrap(self._trainer.fit_loop._data_source, "dataloader", follow)

    def _set(self, factor: Fraction) -> None:
        trainer = self._trainer
        for name, count in self._counts.items():
            setattr(trainer, name, count and max(1, round(count * factor)))
        trainer.accumulate_grad_batches = self._accumulation if self._obstacle() else max(1, round(self._accumulation * factor))

    def _follow(self, run: Run, first_world_size: int, size: int) -> None:
        """Called by all ranks. Reports a global batch that changes."""
        note = run_note(FIRST_BATCH_SIZE)
        if run.world_size == first_world_size:
            if run.local_rank == 0 and note.read(fetches=False) != b"%d" % size:
                note.write(b"%d" % size, stores=run.rank == 0)
            return
        first_size, size = gather((int(next(filter(None, gather(note.read(fetches=run.rank == 0))), 0)), size))[0]
        factor = _batches_for_one(first_world_size, first_size, run.world_size, size)
        if factor != Fraction(first_world_size, run.world_size):
            self._set(factor)
        if factor == 1:
            return
        trainer, obstacle, wanted = self._trainer, self._obstacle(), self._accumulation * factor
        change = f"the world size is {run.world_size} instead of {first_world_size}"
        share = trainer.accumulate_grad_batches / wanted
        if share == 1:
            run.say(f"{change}: accumulate_grad_batches is {wanted}, which keeps the global batch")
        else:
            reason = obstacle or f"accumulate_grad_batches would have to be {wanted}"
            run.say(f"{change}: the global batch becomes {share} times as large, because {reason}")

    def _obstacle(self) -> str | None:
        trainer, stock = self._trainer, self._package.root
        if not trainer.lightning_module.automatic_optimization:
            return "the module optimizes manually"
        if any(isinstance(callback, stock.callbacks.GradientAccumulationScheduler) for callback in trainer.callbacks):
            return "GradientAccumulationScheduler sets the accumulation"
        return None


def _batches_for_one(first_world_size: int, first_size: int, world_size: int, size: int) -> Fraction:
    """Pure. Returns how many batches take the place of one at the first world size. A batch size counts only if the script has
    divided a global batch by the world size; any other change is the user's edit. A size of 0 is unknown."""
    before, now = first_size * first_world_size, size * world_size
    is_divided = first_size and size and abs(before - now) < max(first_world_size, world_size)
    return Fraction(before, now) if is_divided else Fraction(first_world_size, world_size)
