"""One call of `Trainer.fit`, in the shape that the driver takes."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Callable

from ... import adapters
from ..._patching import Patches
from ...adapters._restarted import Restarted
from ...adapters._snapshots import warn_of_ignored
from . import events, support
from .fit import Fit
from .package import Package
from .snapshots import LightningSnapshots


class LightningTraining(adapters.Training):
    """plain: calls Lightning's own method
    arguments: those of that call, by name"""

    resume_advice = 'to resume, use ModelCheckpoint(save_last=True) and call fit(ckpt_path="last")'
    _stops_itself = True
    _memory: LightningSnapshots

    def __init__(self, package: Package, trainer: Any, plain: Callable[[], Any], arguments: Mapping[str, Any]) -> None:
        self._package, self._trainer, self._plain, self._arguments = package, trainer, plain, arguments
        self._asked: Any = None  # the script's checkpoint
        super().__init__(repr((type(arguments["model"]).__name__, trainer.max_steps, trainer.max_epochs)), "cpu")

    def obstacles(self) -> Iterable[adapters.Obstacle]:
        if adapters.active() and not self._package.missing_name():
            self._attach()  # the model may bring callbacks
        return support.obstacles(self._package, self._trainer)

    def _attach(self) -> None:
        trainer, given = self._trainer, self._arguments
        loaders, datamodule = given.get("train_dataloaders"), given.get("datamodule")
        if isinstance(loaders, self._package.root.LightningDataModule):
            loaders, datamodule = None, loaders
        trainer._data_connector.attach_data(given["model"], loaders, given.get("val_dataloaders"), datamodule=datamodule)
        trainer.strategy.connect(given["model"])
        trainer._callback_connector._attach_model_callbacks()

    def objects(self) -> Mapping[str, Any]:
        return {"model": self._trainer.lightning_module}

    def _data(self) -> list[Any]:
        loader: Any = self._arguments.get("train_dataloaders")
        return [loader.dataset] if hasattr(loader, "dataset") else []

    def save(self, folder: Path) -> dict[str, Any]:
        return self._memory.write(folder)

    def train_in_place(self, train: Callable[[], Any]) -> Any:
        return Fit(self._package, self._trainer, self._plain).train()

    def _noted_name(self) -> str:
        return ""

    def world_sizes(self) -> tuple[list[int], str]:
        return self._memory.world_sizes()

    def train(self) -> Any:
        level = self._events
        if not isinstance(level, Restarted):
            return self._plain()
        with Patches() as patches:
            patches.wrap(getattr(self._trainer, "_checkpoint_connector", None), "_select_ckpt_path", self._select)
            events.attach(self._package, self._trainer, level, functools.partial(self._open_snapshots, level, patches), patches)
            return self._plain()

    def _select(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._asked = plain(*arguments, **named)
        return self._asked

    def _open_snapshots(self, level: Restarted, patches: Patches) -> LightningSnapshots | None:
        trainer = self._trainer
        warn_of_ignored(trainer.lightning_module)
        self.device, self.output_folder = trainer.strategy.root_device, support.output_folder(trainer)
        snapshots = level.open_snapshots()
        if snapshots is None:
            return None
        self._memory = LightningSnapshots(self._package, trainer, level, snapshots, self._asked, patches)
        return self._memory
