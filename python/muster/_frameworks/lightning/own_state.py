"""All that differs between the ranks of a Trainer, except for the position in the data and the random numbers."""

from __future__ import annotations

from typing import Any

import torch
from torch.utils.data import DataLoader

from ..._objects import packing
from ..._objects.graph import Roots
from ..._objects.script_state import ScriptState
from ..._position.draws import LINKS
from ...run import Run
from .attributes import Attributes, load_into
from .buffers import Buffers
from .metrics import Metrics
from .package import Package

MANAGED = {"forward", "log", "log_dict", "file_exists", "_link_checkpoint", "_last_time_checked", "_hparams", "_hparams_initial"}


class OwnState:
    """This rank's own state in one call of `fit`, through all its groups. It is made before the sanity check, which a new rank skips.

    outputs: the result of the step's last `training_step`, from then until the end of the tail
    """

    def __init__(self, package: Package, trainer: Any) -> None:
        self._trainer, self._packer = trainer, packing.Packer()
        self.metrics = Metrics(package, trainer, self._packer)
        self._package, self._owners = package, _owners(package, trainer)
        monitors = {label: each for label, each in self._owners.items() if _is_monitor(package, each)}
        self._attributes = [Attributes(label, each, _unrecorded(package, each), self._packer) for label, each in monitors.items()]
        self.script = ScriptState()
        self._datamodule = trainer.datamodule if package.is_scripts(trainer.datamodule, "state_dict") else None
        self.outputs: Any = None
        self.look()

    def look(self) -> None:
        """Finds the buffers, which the strategy may have moved or wrapped."""
        self.buffers = Buffers(self._trainer)

    def roots(self) -> Roots:
        trainer, module = self._trainer, self._trainer.lightning_module
        own = {label: each for label, each in self._owners.items() if each is module or not self._package.owns(each)}
        loaders = trainer.fit_loop._data_source.instance
        data = {f"train_dataloader.{name}": vars(loaders).get(name) for name in LINKS} if isinstance(loaders, DataLoader) else {}
        return Roots(
            {**own, "hparams": module.hparams, "trainer": trainer, **data},
            models=[module],
            optimizers=trainer.optimizers,
            restored=[*(config.scheduler for config in trainer.lr_scheduler_configs), *self.metrics.objects()],
            ignored={**dict.fromkeys(own, MANAGED), "trainer": ("accumulate_grad_batches", "should_stop")},
            settings=["trainer"],
        )

    def read_ahead(self) -> None:
        """A backward pass on a GPU follows. The records until the commit take these copies, and so need not wait for it."""
        self.buffers.read_ahead()
        self.metrics.read_ahead()
        for value in self.outputs.values() if isinstance(self.outputs, dict) else ():
            packing.read_ahead(value)

    def state(self) -> dict[str, Any]:
        outputs = self.outputs.items() if isinstance(self.outputs, dict) else ()
        return {
            "metrics": self.metrics.pickled(),
            "attributes": {each.label: each.state() for each in self._attributes},
            "datamodule": self._datamodule.state_dict() if self._datamodule else None,
            **self.buffers.state(),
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
        self.script.revert()
        return [name for each in self._attributes for name in each.reset(state["attributes"].get(each.label, {}))]

    def load(self, state: dict[str, Any]) -> list[str]:
        """After the shared state. Returns the names of what is lost."""
        if self._datamodule and state["datamodule"]:
            self._datamodule.load_state_dict(state["datamodule"])
        for each in self._attributes:
            each.load(state["attributes"].get(each.label, {}))
        for label in state["attributes"].keys() & self._owners.keys() - {each.label for each in self._attributes}:
            load_into(vars(self._owners[label]), state["attributes"][label], MANAGED)
        self.script.load()
        self.buffers.load(state)
        lost = self.metrics.load(state["metrics"]) + self._load_outputs(state["outputs"])
        if state.get("gained"):
            self.metrics.empty()
        for other in state.get("absorbed", ()):
            self.metrics.absorb(other)
        return lost

    def _load_outputs(self, saved: dict[str, tuple[Any, Any]] | None) -> list[str]:
        self.outputs, lost = None if saved is None else {}, []
        for name, (packed, layout) in (saved or {}).items():
            try:
                self.outputs[name] = self._packer.redeem(("outputs", name), packed) if packing.is_ticket(packed) else packing.unpack(packed)
            except KeyError:
                self.outputs[name] = layout and torch.zeros(layout[0], dtype=layout[1], device=self._trainer.strategy.root_device)
                lost.append(f"the last training_step's `{name}`")
        return lost


def _owners(package: Package, trainer: Any) -> dict[str, Any]:
    """The objects whose attributes are state, by a label that is the same in every process."""
    stock = package.root.callbacks
    owners = {type(each).__name__: each for each in (trainer.lightning_module, trainer.datamodule) if each is not None}
    for callback in trainer.callbacks:
        if _is_monitor(package, callback) or not (package.owns(callback) or isinstance(callback, (stock.ProgressBar, stock.Timer))):
            name = type(callback).__name__
            alike = sum(label.partition("#")[0] == name for label in owners)
            owners[f"{name}#{alike + 1}" if alike else name] = callback
    return owners


def _is_monitor(package: Package, callback: Any) -> bool:
    return isinstance(callback, (package.root.callbacks.ModelCheckpoint, package.root.callbacks.EarlyStopping))


def _unrecorded(package: Package, monitor: Any) -> set[str]:
    """A pickle of a value of Lightning's would name a class that another version may lack. The callback's `state_dict` has those."""
    return {*MANAGED, *(key for key, value in vars(monitor).items() if package.owns(value) and key in monitor.state_dict())}


def resized(states: list[dict[str, Any]], run: Run) -> dict[str, Any]:
    """This rank's state, from those of another number of ranks or of the other hosts. No epoch metric is counted twice."""
    mine = [state for state in states if state["rank"] % run.world_size == run.rank]
    if not mine:
        return {**states[-1], "own": {**states[-1]["own"], "gained": True}}
    return {**mine[0], "own": {**mine[0]["own"], "absorbed": [state["own"]["metrics"] for state in mine[1:]]}}
