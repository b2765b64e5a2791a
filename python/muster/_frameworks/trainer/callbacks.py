"""Delivers Trainer's events so that callbacks notice a recovery as little as possible."""

from __future__ import annotations

import collections
import copy
from typing import Any, Callable

from ..._objects import late_code
from ..._objects.script_state import ScriptState
from ..._state.collective_state_dict import collectives
from ..._state.unfinished import LateCode

STEP_END = ("on_step_end", "")  # in `Callbacks.collective`
OPENING = ("WandbCallback", "MLflowCallback")


class Callbacks:
    """Delivers Trainer's events to the callbacks of one process, through all its groups.

    collective: pairs of event and callback that have run a collective, so that all ranks must take part when one repeats them
    """

    def __init__(self, trainer: Any, script: ScriptState) -> None:
        self._trainer, self._script = trainer, script
        self.collective: set[tuple[str, str]] = set()
        self._begun: set[tuple[str, str]] = set()
        self._epoch: int | None = None
        self._was_first = True  # rank 0 in its last group
        self._logged: set[tuple[str, int, int]] = set()  # callback, step and length of the history

    def named(self) -> dict[str, Any]:
        """By names that are the same in every process."""
        counts: dict[str, int] = collections.Counter()
        found = {}
        for callback in self._trainer.callback_handler.callbacks:
            kind = type(callback).__name__
            counts[kind] += 1
            found[kind if counts[kind] == 1 else f"{kind}_{counts[kind]}"] = callback
        return found

    def late_code(self, until_update: bool = False) -> list[LateCode]:
        """Once `on_step_end` has run a collective it is part of the tail, which a recovery repeats."""
        hooks = ["on_pre_optimizer_step", "on_optimizer_step", *(() if STEP_END in self.collective else ("on_step_end",))]
        overrides = late_code.of_hooks([self._trainer], ["training_step"], "transformers", "trl")
        return overrides + late_code.of_hooks(self._trainer.callback_handler.callbacks, hooks[: 1 if until_update else None], "transformers")

    def forget(self) -> None:
        """The next group begins training for the callbacks again."""
        self._begun, self._epoch, self._logged = set(), None, set()

    def train_begins(self, held_back: Callable[[Any], bool]) -> None:
        """Once in each process."""
        self._follow_rank()
        self._begin("on_train_begin", held_back)
        for callback in self._trainer.callback_handler.callbacks:
            bar = getattr(callback, "prediction_bar", None)  # of an evaluation that was cut short
            if bar is not None:
                bar.close()
                callback.prediction_bar = None

    def _follow_rank(self) -> None:
        """The callbacks of W&B and MLflow open their run only on rank 0, which a survivor becomes when the run shrinks."""
        is_first = self._trainer.is_world_process_zero()
        for callback in self._trainer.callback_handler.callbacks if is_first and not self._was_first else ():
            if any(kind.__name__ in OPENING for kind in type(callback).__mro__):
                callback._initialized = False  # it then sets itself up before its next line
        self._was_first = is_first

    def epoch_begins(self, epoch: int, resumed: bool) -> None:
        """resumed: the epoch began before the last commit, so a process that was there has seen that"""
        if not resumed or epoch != self._epoch:
            self._begun = {each for each in self._begun if each[0] != "on_epoch_begin"}
        self._epoch = epoch
        self._begin("on_epoch_begin", lambda _: False)

    def repeated_at(self, epoch: int) -> list[LateCode]:
        """The script's hooks that `epoch_begins` calls when this epoch is resumed."""
        due = [each for name, each in self.named().items() if epoch != self._epoch or self._is_due(("on_epoch_begin", name))]
        return late_code.of_hooks(due, ["on_epoch_begin"], "transformers")

    def _is_due(self, key: tuple[str, str]) -> bool:
        return key not in self._begun or key in self.collective

    def _begin(self, event: str, held_back: Callable[[Any], bool]) -> None:
        for name, callback in self.named().items():
            key = event, name
            if not held_back(callback) and self._is_due(key):
                before = collectives()
                try:
                    self.deliver(callback, event)
                finally:
                    if collectives() != before:
                        self.collective.add(key)
                self._begun.add(key)

    def log(self, logs: dict[str, Any], held_back: Callable[[Any], bool]) -> None:
        """When a tail is repeated, callbacks that only passed the line on do not get it again."""
        trainer = self._trainer
        step = trainer.state.global_step
        self._logged = {each for each in self._logged if each[1] == step}
        for name, callback in self.named().items():
            key = name, step, len(trainer.state.log_history)
            if held_back(callback) or key in self._logged:
                continue
            is_stock = f"{getattr(type(callback).on_log, '__module__', '')}".startswith("transformers.")
            stamp = bool if is_stock else self._script.stamp
            before = collectives(), dict(vars(trainer.control)), list(logs), stamp()
            self.deliver(callback, "on_log", logs=logs)
            if before == (collectives(), vars(trainer.control), list(logs), stamp()):
                self._logged.add(key)

    def deliver(self, callback: Any, event: str, **named: Any) -> None:
        trainer = self._trainer
        handler = copy.copy(trainer.callback_handler)
        handler.callbacks = [callback]
        trainer.control = type(handler).call_event(handler, event, trainer.args, trainer.state, trainer.control, **named)
