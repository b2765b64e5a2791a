"""Where Lightning's loops stand. It is saved and loaded by Lightning, in the format of the entry `loops` of its checkpoints."""

from __future__ import annotations

import collections
import functools
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import Any

from ..._state.validation import StateError


class Counters:
    """The loop counters of one Trainer. What Lightning's checkpoints leave out is stored beside them, under names of Muster's own."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        fit, checkpoints = trainer.fit_loop, trainer._checkpoint_connector
        epoch, validation = fit.epoch_loop, fit.epoch_loop.val_loop
        self._loops = fit, epoch, validation, epoch.automatic_optimization, epoch.manual_optimization
        self._read: Callable[[], Any] | None = None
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
            self._read = self._read or _reader(fit)
            return self._read()
        finally:
            fit._combined_loader = loaders

    def _position(self) -> tuple[int, int, int]:
        return self._trainer.global_step, self._trainer.current_epoch, self._loops[1].batch_idx

    def load(self, state: dict[str, Any]) -> None:
        state = state if "fit_loop" in state else _from_lists(state)
        loops = state["fit_loop"]
        self._trainer.fit_loop.load_state_dict(loops.nested() if isinstance(loops, _FlatState) else loops)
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


class _FlatState:
    """The values of the loops' `state_dict`, which is built only to be loaded or pickled.

    paths: of the values; a key of that dict, followed by the keys within its entry
    """

    def __init__(self, paths: list[tuple[str, ...]], values: list[Any]) -> None:
        self._paths, self._values = paths, values

    def nested(self) -> dict[str, Any]:
        state: dict[str, Any] = {}
        for (*outer, name), value in zip(self._paths, self._values):
            functools.reduce(lambda entries, key: entries.setdefault(key, {}), outer, state)[name] = value
        return state

    def __reduce__(self) -> Any:
        return dict, (self.nested(),)


def _reader(fit: Any) -> Callable[[], Any]:
    """Lightning's `state_dict` makes a deep copy of each counter, which is slow for a call in each step. Its keys say where the
    counters are. They are read from there if that gives the same state."""
    expected, plain = fit.state_dict(), fit.state_dict
    own = [key for key in expected if key.rpartition(".")[2] == "state_dict"]
    counters = [path for key in expected if key not in own for path in _leaves((key,), expected[key])]
    paths = [*counters, *((key,) for key in own)]
    try:
        counts = attrgetter(*map(".".join, counters))
        loops = [functools.reduce(getattr, key.split(".")[:-1], fit) for key in own]

        def read() -> _FlatState:
            return _FlatState(paths, [*counts(fit), *(loop.on_save_checkpoint() for loop in loops)])

        return read if read().nested() == expected else plain
    except (AttributeError, TypeError):
        return plain  # type: ignore[no-any-return]


def _leaves(path: tuple[str, ...], value: Any) -> Iterator[tuple[str, ...]]:
    if not isinstance(value, dict):
        yield path
        return
    for key, inner in value.items():
        yield from _leaves((*path, key), inner)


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
