"""All that differs between the ranks of a Trainer, except for the position in the data and the random numbers."""

from __future__ import annotations

from typing import Any

import torch

from ...run import Run
from . import values
from .attributes import Attributes
from .buffers import Buffers
from .metrics import Metrics
from .package import Package
from .values import Packer

MANAGED = {"forward", "log", "log_dict", "file_exists", "_link_checkpoint", "_last_time_checked", "_hparams", "_hparams_initial"}


class OwnState:
    """Of one call of `fit`, through all its groups. It is made before the sanity check, which a new rank leaves out.

    outputs: of the step's last `training_step`, from then until the end of the tail
    """

    def __init__(self, package: Package, trainer: Any) -> None:
        self._trainer, self._packer = trainer, Packer()
        self._metrics = Metrics(package, trainer, self._packer)
        self._attributes = [Attributes(label, owner, {*MANAGED, *stock}, self._packer) for label, owner, stock in _owners(package, trainer)]
        self._datamodule = trainer.datamodule if package.is_scripts(trainer.datamodule, "state_dict") else None
        self.outputs: Any = None
        self.look()

    def look(self) -> None:
        """Finds the buffers, which the strategy may have moved or wrapped."""
        self._buffers = Buffers(self._trainer, self._packer)

    def state(self) -> dict[str, Any]:
        outputs = self.outputs.items() if isinstance(self.outputs, dict) else ()
        return {
            "metrics": self._metrics.state(),
            "attributes": {each.label: each.state() for each in self._attributes},
            "datamodule": self._datamodule.state_dict() if self._datamodule else None,
            **self._buffers.state(),
            "outputs": None if self.outputs is None else {name: self._output(name, value) for name, value in outputs},
        }

    def _output(self, name: str, value: Any) -> tuple[Any, Any]:
        layout = (tuple(value.shape), value.dtype) if isinstance(value, torch.Tensor) else None
        return self._packer.pack(("outputs", name), value), layout

    def pin(self) -> None:
        """A recovery may return to the newest `state`."""
        self._packer.pin()

    def reset(self, state: dict[str, Any]) -> list[str]:
        """Ahead of the shared state, which sets some of the same attributes. Returns the names of what is lost."""
        return [name for each in self._attributes for name in each.reset(state["attributes"].get(each.label, {}))]

    def load(self, state: dict[str, Any]) -> list[str]:
        """After the shared state. Returns the names of what is lost."""
        if self._datamodule and state["datamodule"]:
            self._datamodule.load_state_dict(state["datamodule"])
        for each in self._attributes:
            each.load(state["attributes"].get(each.label, {}))
        self._buffers.load(state)
        lost = self._metrics.load(state["metrics"]) + self._load_outputs(state["outputs"])
        if state.get("gained"):
            self._metrics.empty()
        for other in state.get("absorbed", ()):
            self._metrics.absorb(other)
        return lost

    def _load_outputs(self, saved: dict[str, tuple[Any, Any]] | None) -> list[str]:
        self.outputs, lost = None if saved is None else {}, []
        for name, (packed, layout) in (saved or {}).items():
            try:
                self.outputs[name] = self._packer.redeem(("outputs", name), packed) if values.is_ticket(packed) else values.unpack(packed)
            except KeyError:
                self.outputs[name] = layout and torch.zeros(layout[0], dtype=layout[1], device=self._trainer.strategy.root_device)
                lost.append(f"the last training_step's `{name}`")
        return lost


def _owners(package: Package, trainer: Any) -> list[tuple[str, Any, Any]]:
    """Each with a label, and with the attributes that Lightning gives it."""
    stock = package.root
    module, datamodule = trainer.lightning_module, trainer.datamodule
    owners = [(type(module).__name__, module, vars(stock.LightningModule()))]
    if datamodule is not None:
        owners.append((type(datamodule).__name__, datamodule, vars(stock.LightningDataModule())))
    for callback in trainer.callbacks:
        monitors = isinstance(callback, (stock.callbacks.ModelCheckpoint, stock.callbacks.EarlyStopping))
        scripts = not package.owns(callback)
        if monitors or (scripts and not isinstance(callback, (stock.callbacks.ProgressBar, stock.callbacks.Timer))):
            name = type(callback).__name__
            alike = sum(label.partition("#")[0] == name for label, _, _ in owners)
            # A pickle of these would name a class that another version may lack. The callback's `state_dict` has them.
            typed = [key for key, value in vars(callback).items() if monitors and package.owns(value) and key in callback.state_dict()]
            owners.append((f"{name}#{alike + 1}" if alike else name, callback, typed))
    return owners


def resized(states: list[dict[str, Any]], run: Run) -> dict[str, Any]:
    """This rank's state, from those of another number of ranks or of the other hosts. No epoch metric is counted twice."""
    mine = [state for state in states if state["rank"] % run.world_size == run.rank]
    if not mine:
        return {**states[-1], "own": {**states[-1]["own"], "gained": True}}
    return {**mine[0], "own": {**mine[0]["own"], "absorbed": [state["own"]["metrics"] for state in mine[1:]]}}
