"""The state that all ranks share beside model, optimizers and counters: the modes of layers and parameters, and what Lightning's
own checkpoints keep of callbacks, of the precision plugin and of `on_save_checkpoint`."""

from __future__ import annotations

import copy
from typing import Any

import torch

from ..._state import additions, scalers
from ..._state.collective_state_dict import collectives
from ..._state.layers import LayerCache, trainable
from .package import Package


class Flags:
    """Which layers are in training mode and which parameters are trained. Hooks change both, and so does a validation or a
    `toggle_optimizer` that is cut short."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self.look()

    def look(self) -> None:
        """Lightning replaces layers for `sync_batchnorm`."""
        self._layers, self._parameters = list(self._module.modules()), list(self._module.parameters())
        self._cache = LayerCache(self._layers)

    def state(self) -> tuple[bytes, bytes]:
        return self._cache.modes(), trainable(self._parameters)

    def load(self, state: tuple[bytes, bytes]) -> None:
        additions.load_modes(self._layers, state[0])
        additions.load_trainable(self._parameters, state[1])
        self._module._param_requires_grad_state = {}


class Plugins:
    """The state of callbacks and of the precision plugin, and the entries that hooks add to a checkpoint.

    `on_save_checkpoint` is called in each step, but only on objects that also have `on_load_checkpoint`: the others add
    nothing that training needs, and often write files.
    """

    def __init__(self, package: Package, trainer: Any) -> None:
        self._package, self._trainer = package, trainer
        owners = [trainer.lightning_module, *trainer.callbacks]
        self._hooked = [one for one in owners if all(package.is_scripts(one, f"on_{verb}_checkpoint") for verb in ("save", "load"))]
        stateless = package.root.Callback.state_dict
        self._callbacks = {one.state_key: one for one in trainer.callbacks if type(one).state_dict is not stateless}

    def state(self) -> dict[str, Any]:
        return {
            "callbacks": {key: callback.state_dict() for key, callback in self._callbacks.items()},
            "precision": self._precision(),
            "extras": self._extras() if self._hooked else {},
        }

    def _precision(self) -> Any:
        plugin = self._trainer.precision_plugin
        is_scaled = self._package.owns(plugin) and scalers.is_scaling(getattr(plugin, "scaler", None))
        return scalers.DeferredState(plugin) if is_scaled else plugin.state_dict()

    def why_unsupported(self) -> str | None:
        """Called by all ranks, before the first step."""
        inner = set(self._trainer.lightning_module.modules())
        for callback in self._trainer.callbacks:
            outer = [name for name, value in vars(callback).items() if isinstance(value, torch.nn.Module) and value not in inner]
            if outer and callback not in (*self._callbacks.values(), *self._hooked):
                return f"the callback {type(callback).__name__} holds the module `{outer[0]}`, and has no state_dict"
        before = collectives()
        try:
            self.state()
        except (KeyError, IndexError, AttributeError, TypeError) as error:
            return f"on_save_checkpoint or a callback's state_dict cannot be called between steps ({error!r})"
        return "on_save_checkpoint or a callback's state_dict runs a collective" if collectives() != before else None

    def load(self, state: dict[str, Any], same_run: bool) -> None:
        trainer = self._trainer
        if self._hooked:
            self._call("on_load_checkpoint", {**self._checkpoint(), **copy.deepcopy(state["extras"])})
        for key, callback in self._callbacks.items():
            if state["callbacks"].get(key):
                if isinstance(callback, self._package.root.callbacks.ModelCheckpoint) and same_run:
                    callback.dirpath = state["callbacks"][key]["dirpath"]  # a script may name it after the time
                callback.load_state_dict(copy.deepcopy(state["callbacks"][key]))
        precision = copy.deepcopy(state["precision"])
        if precision:
            trainer.precision_plugin.load_state_dict(precision)

    def _checkpoint(self) -> dict[str, Any]:
        trainer = self._trainer
        weights = trainer.lightning_module.state_dict()
        counters = {"epoch": trainer.current_epoch, "global_step": trainer.global_step}
        return {**counters, "pytorch-lightning_version": self._package.root.__version__, "state_dict": weights}

    def _extras(self) -> dict[str, Any]:
        checkpoint = self._checkpoint()
        stock = set(checkpoint)
        self._call("on_save_checkpoint", checkpoint)
        return {key: value for key, value in checkpoint.items() if key not in stock}

    def _call(self, hook: str, checkpoint: dict[str, Any]) -> None:
        module = self._trainer.lightning_module
        for owner in self._hooked:
            getattr(owner, hook)(*(() if owner is module else (self._trainer, module)), checkpoint)
