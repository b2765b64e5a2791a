"""A script's own loop on Accelerate or Fabric, restarted as a whole.

Only the script knows what its checkpoints have to hold. A stop therefore waits for the script's next save, if that is due
in time. Muster saves by itself only where Accelerate names the folder and the checkpoint holds the position in the data.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import signal
import sys
import time
import weakref
from collections.abc import Iterator
from types import ModuleType
from typing import Any, Callable

from .._agent import signals
from .._in_place.step_loss import StepLoss
from .._own_checkpoints import lightning_saves, saves
from .._own_checkpoints.saves import Save
from .._private_names import lightning as private
from .._recovery import progress, rank, stop
from .._recovery.rank import PATCHES, tolerated
from .._recovery.training import TrainingNotes, how_to_resume
from . import origin, wrapped

SHARE_OF_GRACE = 0.7  # the share of the grace period in which the script's next save has to be due

_loop: Loop | None = None


class Loop:
    """Counts optimizer updates. Several optimizers that update in turn make one step."""

    def __init__(self) -> None:
        self.training = TrainingNotes()
        self.step = 0
        self.accelerator: Callable[[], Any] = lambda: None
        self._began = False
        self._loaded: str | None = None  # empty: the newest checkpoint
        self._updated: set[int] = set()
        self._loss = StepLoss()
        self._total: int | None = None
        self._saved = ""  # the line for a stop, from the script's save until the next backward pass
        self._saved_at = self._interval = 0.0
        self._between = False  # a step has ended since the last batch
        self._counters: list[dict[Any, int]] = []
        self._muster_saves = False

    def loaded(self, path: Any) -> None:
        self._loaded = os.path.abspath(path) if path else ""

    def backward(self, loss: Any, framework_divides: bool = False) -> None:
        """The script has written whatever belongs to its last save by now."""
        progress.resume()
        self._loss.add(loss, framework_divides)
        line, self._saved = self._saved, ""
        if line and not (self._muster_saves or wrapped.current) and stop.reached():
            stop.end(line)

    def updates(self, optimizer: Any) -> None:
        """Called before the update."""
        if not self._began:
            self._began, self._saved_at = True, time.monotonic()
            self._begin(optimizer)
            if not wrapped.current:  # a wrapped loop takes a snapshot at a stop
                stop.enter(self._obstacle)
            atexit.register(progress.finish)
            _follow_evaluation()

    @tolerated("find the step that the script resumes at")
    def _begin(self, optimizer: Any) -> None:
        states = origin.states_of(optimizer)
        counts = [state["step"] for state in states if isinstance(state, dict) and "step" in state]
        own = {path: step for path, step in self.training.checkpoints().items() if os.path.exists(path)}
        step = int(counts[0]) if counts else None
        step = max(own.values(), default=step) if self._loaded == "" else own.get(self._loaded or "", step)
        if self._loaded is None and not states:
            step = 0
        step = wrapped.current.first if wrapped.current else step
        self.step = step or 0
        self.training.begins(step, f"the script has loaded no checkpoint through its framework, and its optimizer has no state; {how_to_resume()}")
        self._total = _total(self.accelerator())

    def updated(self, optimizer: Any) -> None:
        if not self._updated or id(optimizer) in self._updated:
            self._updated.clear()
            self.step += 1
            self._between = True
            loss = self._loss.value()
            self.training.stepped(self.step, [] if loss is None else [loss], of=self._total if self.step <= (self._total or 0) else None)
        self._loss.clear()
        self._updated.add(id(optimizer))

    @contextlib.contextmanager
    def saving(self, save: Save | None) -> Iterator[None]:
        progress.pause()
        if save:
            self.training.saves(str(save.path), self.step)
        with saves.logged(save):
            yield
        now = time.monotonic()
        if self._began and not self._saved:
            self._interval, self._saved_at = now - self._saved_at, now
        if self._began:
            self._saved = f"stopped after step {self.step}, which the script has saved" + (f" in {save.path}" if save else "")

    def _obstacle(self) -> str:
        wait, limit = self._saved_at + self._interval - time.monotonic(), rank.this().stop_seconds * SHARE_OF_GRACE
        if self._muster_saves:
            return ""
        if signals.has_own_handler(signal.SIGTERM):
            return "the script handles SIGTERM itself, so saving is left to it"
        if self._saved or (self._interval and -self._interval < wait < limit):
            return ""
        return (
            f"the script saves its own checkpoints, and none is due within {limit:.0f} s; it has made {self.step} steps."
            " To save at a stop, handle SIGTERM in the script"
        )

    def batch_begins(self) -> None:
        """A batch of an evaluation within the loop's body is not the end of that body."""
        self._between = False

    def batch_ended(self) -> None:
        """The body of the script's loop has ended, which is where the script would save."""
        accelerator, between, self._between = self.accelerator(), self._between, False
        if wrapped.current or not between or accelerator is None or not accelerator.project_configuration.automatic_checkpoint_naming:
            return
        if len(self._counters) < 2:
            self._muster_saves = bool(self._holds_position(accelerator))
        if self._muster_saves and stop.reached():
            stop.end(self._saved or f"stopped after step {self.step}, which is saved in {accelerator.save_state()}")

    @tolerated("tell whether Accelerate's checkpoints hold the position in the data")
    def _holds_position(self, accelerator: Any) -> bool:
        """Checkpoints hold the position with a stateful loader, or if a registered object other than a scheduler counts steps."""
        counters: dict[Any, int] = {}
        self._counters.append(counters)
        for index, each in enumerate(accelerator._custom_objects):
            state = None if hasattr(each, "optimizer") or hasattr(each, "optimizers") else each.state_dict()
            counters.update({(index, key): value for key, value in state.items() if type(value) is int} if isinstance(state, dict) else {})
        counts = any(value > self._counters[0].get(key, value) for key, value in counters.items())
        return counts or any(getattr(loader, "use_stateful_dataloader", False) for loader in accelerator._dataloaders)


def _total(accelerator: Any) -> int | None:
    """Returns the total steps of a prepared scheduler, if it keeps that number. Accelerate steps a scheduler once for each process."""
    for prepared in accelerator._schedulers if accelerator else ():
        scheduler = getattr(prepared, "scheduler", None)
        function = (getattr(scheduler, "lr_lambdas", None) or [None])[0]
        total = getattr(function, "keywords", {}).get("num_training_steps") or getattr(scheduler, "total_steps", None)
        if total:
            return int(total) // (accelerator.num_processes if prepared.step_with_optimizer and not prepared.split_batches else 1)
    return None


def is_followed() -> bool:
    """Whether the script updates through Accelerate or Fabric. With DeepSpeed, Accelerate leaves the update to the engine."""
    return _loop is not None and _loop._began


def _the_loop() -> Loop:
    global _loop
    _loop = _loop or Loop()
    return _loop


def _in_own_loop(owner: Any, name: str) -> Callable[[Callable[..., Any]], None]:
    """As `PATCHES.around`, but only outside a framework's trainer, which makes the same calls. The loop is passed first."""

    def replace(replacement: Callable[..., Any]) -> None:
        @PATCHES.around(owner, name)
        def call(original: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
            return original(*arguments, **named) if TrainingNotes.current else replacement(_the_loop(), original, *arguments, **named)

    return replace


def _pause_in(owner: Any, *names: str) -> None:
    """These calls belong to evaluating and exporting, and the next backward pass ends the pause."""
    for name in names:

        @PATCHES.around(owner, name)
        def call(original: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
            if not TrainingNotes.current:
                progress.pause()
            return original(*arguments, **named)


def _follow_updates(optimizer_class: Any, updates: Callable[[Any], bool]) -> None:
    @_in_own_loop(optimizer_class, "step")
    def step(loop: Loop, original: Callable[..., Any], optimizer: Any, *arguments: Any, **named: Any) -> Any:
        if not updates(optimizer):
            return original(optimizer, *arguments, **named)
        loop.updates(optimizer.optimizer)
        result = original(optimizer, *arguments, **named)
        loop.updated(optimizer)
        return result


def _follow_evaluation() -> None:
    """A script puts its model into evaluation mode before it evaluates or exports it."""

    @PATCHES.around(sys.modules["torch"].nn.Module, "eval")
    def evaluate(original: Callable[..., Any], module: Any) -> Any:
        if not TrainingNotes.current and any(parameter.requires_grad for parameter in module.parameters()):
            progress.pause()
        return original(module)


def attach_accelerate(module: ModuleType) -> None:
    kind = module.Accelerator
    _follow_updates(module.AcceleratedOptimizer, lambda optimizer: optimizer.gradient_state.sync_gradients)
    _pause_in(kind, "wait_for_everyone", "gather_for_metrics", "unwrap_model", "save", "save_model")

    @_in_own_loop(kind, "end_training")
    def end(loop: Loop, original: Callable[..., Any], accelerator: Any) -> Any:
        progress.finish()
        stop.leave()
        return original(accelerator)

    @_in_own_loop(kind, "backward")
    def backward(loop: Loop, original: Callable[..., Any], accelerator: Any, loss: Any, **named: Any) -> Any:
        loop.accelerator = weakref.ref(accelerator)
        loop.backward(loss, accelerator.gradient_accumulation_steps > 1)
        return original(accelerator, loss, **named)

    @_in_own_loop(kind, "save_state")
    def save(loop: Loop, original: Callable[..., Any], accelerator: Any, output_dir: Any = None, *arguments: Any, **named: Any) -> Any:
        with loop.saving(_describe(accelerator, output_dir)):
            return original(accelerator, output_dir, *arguments, **named)

    @_in_own_loop(kind, "load_state")
    def load(loop: Loop, original: Callable[..., Any], accelerator: Any, input_dir: Any = None, *arguments: Any, **named: Any) -> Any:
        loop.loaded(input_dir)
        return original(accelerator, input_dir, *arguments, **named)

    for name in ("DataLoaderShard", "DataLoaderDispatcher"):

        @PATCHES.around(getattr(sys.modules["accelerate.data_loader"], name), "__iter__")
        def iterate(original: Callable[..., Any], loader: Any) -> Any:
            return original(loader) if TrainingNotes.current else _batches(original(loader))


def _batches(batches: Iterator[Any]) -> Iterator[Any]:
    for batch in batches:
        if _loop:
            _loop.batch_begins()
        yield batch
        if _loop and not TrainingNotes.current:
            _loop.batch_ended()


@tolerated("log a save of Accelerate")
def _describe(accelerator: Any, folder: Any) -> Save:
    project = accelerator.project_configuration
    if project.automatic_checkpoint_naming:
        folder = os.path.join(accelerator.project_dir, "checkpoints", f"checkpoint_{accelerator.save_iteration}")
    ranks = rank.this().neighbors if accelerator.num_processes > 1 else range(1)
    leader = ranks[0] if project.save_on_each_node else 0
    needs = [f"random_states_{leader}.pkl", *(f"custom_checkpoint_{index}.pkl" for index in range(len(accelerator._custom_objects)))]
    random = [f"random_states_{number}.pkl" for number in ranks if number != leader]
    return Save(folder, needs, accelerator.process_index == leader, random, f"random_states_{accelerator.process_index}.pkl")


def attach_fabric(module: ModuleType) -> None:
    kind = module.Fabric
    package = module.__name__.rpartition(".")[0]
    no_steps = private.missing_in(package, private.FABRIC_STEPS)
    if not no_steps:
        _follow_updates(sys.modules[f"{package}.wrappers"]._FabricOptimizer, lambda _: True)
    _pause_in(kind, "barrier")

    @_in_own_loop(kind, "backward")
    def backward(loop: Loop, original: Callable[..., Any], fabric: Any, tensor: Any, *arguments: Any, **named: Any) -> Any:
        nonlocal no_steps
        if no_steps:
            rank.say_for_all(f"the loop's steps are not shown, and a stop does not wait for its next save, because {no_steps}")
            no_steps = None
        loop.backward(tensor)
        return original(fabric, tensor, *arguments, **named)

    @_in_own_loop(kind, "save")
    def save(loop: Loop, original: Callable[..., Any], fabric: Any, path: Any, *arguments: Any, **named: Any) -> Any:
        with loop.saving(lightning_saves.describe(fabric.strategy, path, None)):
            return original(fabric, path, *arguments, **named)

    @_in_own_loop(kind, "load")
    def load(loop: Loop, original: Callable[..., Any], fabric: Any, path: Any, *arguments: Any, **named: Any) -> Any:
        loop.loaded(path)
        return original(fabric, path, *arguments, **named)
