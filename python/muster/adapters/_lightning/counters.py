"""Where Lightning's loops stand. It is saved and loaded by Lightning, in the format of the entry `loops` of its checkpoints."""

from __future__ import annotations

import collections
import functools
from typing import Any

from ..._state.validation import StateError


class Counters:
    """Of one Trainer. What Lightning's checkpoints leave out is stored beside them, under names of Muster's own."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        fit, checkpoints = trainer.fit_loop, trainer._checkpoint_connector
        epoch, validation = fit.epoch_loop, fit.epoch_loop.val_loop
        self._loops = fit, epoch, validation, epoch.automatic_optimization, epoch.manual_optimization
        self._sources: dict[str, tuple[Any, str]] | None = None  # by key of `state_dict`; empty if that has to be called
        self._fields = {
            "should_stop": (trainer, "should_stop"),
            "ckpt_path": (checkpoints, "_ckpt_path"),
            "ckpt_path_is_users": (checkpoints, "_user_managed"),
            "restarting": (fit, "_restarting"),
            "train_reload_epoch": (fit, "_last_train_dl_reload_epoch"),
            "has_validated": (validation, "_has_run"),
            "val_reload_epoch": (validation, "_last_val_dl_reload_epoch"),
        }

    def state(self) -> dict[str, Any]:
        state = {name: getattr(owner, field) for name, (owner, field) in self._fields.items()}
        validated = dict(self._loops[2]._seen_batches_per_dataloader)
        return {**state, "fit_loop": self._loop_state(), "position": self._position(), "validated": validated}

    def _loop_state(self) -> Any:
        """Without the state of the loaders, which differs between ranks and belongs to `Batches`."""
        fit = self._trainer.fit_loop
        loaders, fit._combined_loader = fit._combined_loader, None
        try:
            if self._sources is None:
                self._sources = _sources(fit)
            return _read(self._sources) or fit.state_dict()
        finally:
            fit._combined_loader = loaders

    def _position(self) -> tuple[int, int, int]:
        return self._trainer.global_step, self._trainer.current_epoch, self._loops[1].batch_idx

    def load(self, state: dict[str, Any]) -> None:
        state = state if "fit_loop" in state else _from_lists(state)
        self._trainer.fit_loop.load_state_dict(state["fit_loop"])
        if state.get("position", self._position()) != self._position():  # Lightning ignores the keys that it does not know
            raise StateError(
                f"this version of Lightning reads the saved step, epoch and batch {state['position']} as {self._position()}, "
                "so the run stops; resume it with the version that saved it"
            )
        for loop in self._loops:
            loop.on_iteration_done()  # or Lightning would move the counters to where its own checkpoints resume
        for name, (owner, field) in self._fields.items():
            vars(owner)[field] = state[name]
        self._loops[2]._seen_batches_per_dataloader = collections.defaultdict(int, state["validated"])


def _sources(fit: Any) -> dict[str, tuple[Any, str]]:
    """Lightning's `state_dict` makes a deep copy of each counter, which is slow for a call in each step. Its keys say where the
    counters are. They are read from there if that gives the same state."""
    expected = fit.state_dict()
    try:
        sources = {key: (functools.reduce(getattr, key.split(".")[:-1], fit), key.split(".")[-1]) for key in expected}
        return sources if _read(sources) == expected else {}
    except (AttributeError, TypeError):
        return {}


def _read(sources: dict[str, tuple[Any, str]]) -> dict[str, Any]:
    items = sources.items()
    return {key: loop.on_save_checkpoint() if name == "state_dict" else _as_dict(getattr(loop, name)) for key, (loop, name) in items}


def _as_dict(progress: Any) -> dict[str, Any]:
    return {name: _as_dict(value) if hasattr(value, "state_dict") else value for name, value in vars(progress).items()}


def _from_lists(state: dict[str, Any]) -> dict[str, Any]:
    """Reads version 1 of the format, which has a list of values for each object."""

    def progress(name: str) -> dict[str, Any]:
        counts = ("ready", "completed", "started", "processed")
        return {part: dict(zip(counts, state[f"{name}.{part}"])) for part in ("total", "current")}

    optimizer = {"step": progress("updates"), "zero_grad": progress("zero_grad")}
    loops = {
        "epoch_progress": progress("epochs"),
        "epoch_loop.state_dict": {"_batches_that_stepped": state["epoch"][0]},
        "epoch_loop.batch_progress": {**progress("batches"), "is_last_batch": state["batches"][0]},
        "epoch_loop.scheduler_progress": progress("schedulers"),
        "epoch_loop.automatic_optimization.optim_progress": {"optimizer": optimizer},
        "epoch_loop.manual_optimization.optim_step_progress": progress("manual_updates"),
        "epoch_loop.val_loop.batch_progress": {**progress("validation_batches"), "is_last_batch": state["validation_batches"][0]},
    }
    names = ("should_stop", "ckpt_path", "ckpt_path_is_users", "restarting", "train_reload_epoch", "has_validated", "val_reload_epoch")
    fields = [value for owner in ("trainer", "checkpoint", "fit", "validation") for value in state[owner]]
    return {**dict(zip(names, fields)), "fit_loop": loops, "validated": state["validated"]}
