"""Gives a `Training` the events of a Lightning Trainer whose ranks all restart after a failure, and ends a stopped run at a
checkpoint."""

from __future__ import annotations

import functools
import importlib
import math
import os
import signal
import sys
from collections.abc import Mapping
from typing import Any, Callable

import torch

from ..._agent import signals
from ..._own_checkpoints import lightning_saves, saves
from ..._patching import Patches
from ..._private_names import lightning as private
from ..._recovery import own_saves, progress, rank, stop
from ..._recovery.rank import tolerated
from ...adapters._restarted import Restarted
from . import own_checkpoints
from .package import Package
from .sigterm import Sigterm

METRICS = "muster_metrics"  # in the checkpoint of a stop: the end of the epoch may read the metrics of a validation that is not repeated


def install(package: Package) -> None:
    rank.PATCHES.wrap(package.root.Trainer, "save_checkpoint", _logged_save)
    rank.PATCHES.wrap(sys.modules.get(f"{package.name}.trainer.call"), "_interrupt", _clean_up)
    if not private.missing_in(package.name, private.POSITION):
        rank.PATCHES.wrap(package.part("loops")._TrainingEpochLoop, "on_run_start", _begin_epoch)


def attach(package: Package, trainer: Any, level: Restarted, open_snapshots: Callable[[], Any], patches: Patches) -> None:
    """open_snapshots: returns the `LightningSnapshots`, or None"""
    base = package.part("callbacks").Callback
    kind = type("MusterCallback", (Events, base), {"__reduce__": lambda _: (base, ())})
    trainer.callbacks.append(kind(package.name, level, open_snapshots, Sigterm(package.name, trainer, patches)))
    patches.callback(lambda: setattr(trainer, "callbacks", [each for each in trainer.callbacks if not isinstance(each, Events)]))


def _logged_save(plain: Callable[..., Any], trainer: Any, filepath: Any, *arguments: Any, **named: Any) -> Any:
    progress.pause()
    for events in _events(trainer):
        events.saves()
    weights_only = arguments[0] if arguments else named.get("weights_only")
    with saves.logged(lightning_saves.describe(trainer.strategy, filepath, None if weights_only else trainer.global_step)):
        result = plain(trainer, filepath, *arguments, **named)
    if _events(trainer) and not weights_only:
        own_saves.saved(filepath, trainer.global_step)
    return result


def _clean_up(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    """Lightning calls `on_exception` and finalizes its loggers. Without Muster, its handler of SIGTERM is still set meanwhile."""
    with signals.clean_up():
        return plain(*arguments, **named)


def _begin_epoch(plain: Callable[..., Any], loop: Any, data_fetcher: Any, *arguments: Any, **named: Any) -> None:
    """No callback runs between the making of an epoch's iterator and its first batch."""
    plain(loop, data_fetcher, *arguments, **named)
    for events in _events(loop.trainer):
        events.reads(loop, data_fetcher)


def _events(trainer: Any) -> list[Events]:
    return [each for each in trainer.callbacks if isinstance(each, Events)]


class Events:
    """The methods of a `Callback`."""

    def __init__(self, package: str, level: Restarted, open_snapshots: Callable[[], Any], sigterm: Sigterm) -> None:
        self._package, self._level, self._open_snapshots, self._sigterm = package, level, open_snapshots, sigterm
        self._no_position = private.missing_in(package, private.POSITION)  # why this version cannot be resumed at its next batch
        self._step = 0
        self._total: int | None = None
        self._samples = 0
        self._random: list[Any] | None = None
        self._resumed = False
        self._memory: Any = None
        self._is_stopping = False
        self._metrics: dict[str, Any] = {}  # of the checkpoint that is being resumed

    def setup(self, trainer: Any, module: Any, stage: str) -> None:
        if stage == "fit" and rank.hooked():
            self._memory = self._open_snapshots()

    def saves(self) -> None:
        """A save ends with a barrier, so all ranks get here, except after an error."""
        self._random = None if sys.exc_info()[1] else _gather(self._batches())
        self._level.script_saves()

    def _batches(self) -> Any:
        return self._memory and self._memory.batches

    def on_save_checkpoint(self, trainer: Any, module: Any, checkpoint: dict[str, Any]) -> None:
        if self._random:
            checkpoint[own_checkpoints.KEY], self._random = self._random, None
        if self._is_stopping:
            checkpoint[METRICS] = {name: each.cpu() for name, each in trainer.callback_metrics.items() if torch.is_tensor(each)}

    def on_load_checkpoint(self, trainer: Any, module: Any, checkpoint: dict[str, Any]) -> None:
        self._random, self._resumed = checkpoint.get(own_checkpoints.KEY), not (self._memory and self._memory.snapshots.step)
        self._metrics = checkpoint.get(METRICS, {})

    def reads(self, loop: Any, fetcher: Any) -> None:
        if self._resumed:
            _mend(loop.trainer, fetcher, self._random, self._batches(), rank.say_for_all)
            self._random, self._resumed = None, False

    def on_train_start(self, trainer: Any, module: Any) -> None:
        self._plan(trainer)
        self._step = self._level.begin(trainer.global_step, self._total)
        if self._resumed and self._no_position:
            rank.say_for_all(f"Lightning resumes as it does under torchrun, at the start of the epoch's data, because {self._no_position}")
        trainer.callback_metrics.update({name: each.to(module.device) for name, each in self._metrics.items()})
        self._sigterm.install()
        stop.enter()

    @tolerated("show the total of steps")
    def _plan(self, trainer: Any) -> None:
        total = trainer.estimated_stepping_batches
        if trainer.max_steps != total:  # every update of several optimizers counts as a step
            total *= len(trainer.optimizers) or 1
        self._total = int(total) if 0 < total < math.inf else None
        self._samples = (getattr(trainer.train_dataloader, "batch_size", 0) or 0) * trainer.accumulate_grad_batches * trainer.world_size

    def on_train_batch_start(self, trainer: Any, module: Any, batch: Any, index: int) -> None:
        self._level.begin_step()

    def on_train_batch_end(self, trainer: Any, module: Any, outputs: Any, batch: Any, index: int) -> None:
        if trainer.global_step != self._step:
            self._step = trainer.global_step
            loss = outputs.get("loss") if isinstance(outputs, Mapping) else outputs
            parts = [] if loss is None else [loss] * trainer.accumulate_grad_batches  # Lightning has divided it
            self._level.commit_step(self._step, parts, self._samples, False)
            if stop.reached() and self._step != self._total:  # a finished training may export its model
                once = Patches()  # the module's hook follows the callbacks, and may update an average
                once.wrap(module, "on_train_batch_end", functools.partial(self._stop_after_hook, trainer, once))
        if trainer.is_last_batch:
            self._level.begin_tail()

    def on_validation_start(self, trainer: Any, module: Any) -> None:
        self._level.begin_tail()

    def on_train_epoch_end(self, trainer: Any, module: Any) -> None:
        self._level.begin_tail()

    def on_train_end(self, trainer: Any, module: Any) -> None:
        self._level.begin_tail()
        stop.leave()

    def _stop_after_hook(self, trainer: Any, once: Patches, plain: Callable[..., Any], *arguments: Any, **named: Any) -> None:
        """The checkpoint comes first, because a validation may precede the snapshot and outlast the grace period."""
        once.close()
        plain(*arguments, **named)
        try:
            self._is_stopping = True
            line = f"stopped after step {self._step}, which is saved in {self._save(trainer)}"
            self._is_stopping = False
            for logger in trainer.loggers:
                logger.save()
        except Exception as error:  # noqa: BLE001  # other ranks may be left in a collective
            rank.say(f"stopped after step {self._step}, but saving it failed: {error!r}")
            os._exit(128 + signal.SIGTERM)
        if self._memory:
            stop.postpone()
            self._memory.before_next_batch = functools.partial(self._stop_at_snapshot, trainer, line)
        else:
            self._end(trainer, line)

    def _stop_at_snapshot(self, trainer: Any, line: str) -> None:
        stop.reached()
        is_saved = self._memory.snapshots.save(self._step, self._memory.write, last=True)
        self._end(trainer, f"{line}, with a snapshot" if is_saved else line)

    def _end(self, trainer: Any, line: str) -> None:
        if not signals.has_own_handler(signal.SIGTERM):  # otherwise the training may continue
            trainer.strategy.checkpoint_io.teardown()  # waits for an asynchronous save
        stop.end(line)

    def _save(self, trainer: Any) -> str:
        """Saves under the names that the script's `ModelCheckpoint` uses, but not among the best by a metric."""
        kind = importlib.import_module(f"{self._package}.callbacks").ModelCheckpoint
        savers = [each for each in trainer.checkpoint_callbacks if isinstance(each, kind) and not each.save_weights_only]
        save = _save_beside_last if private.missing_in(self._package, private.SAVE_AT_STOP) else _save_as_usual
        path = ""
        for saver in [each for each in savers if each.save_last or (each.monitor is None and each.save_top_k)] or savers[:1]:
            with Patches() as patches:
                if saver.monitor is not None:  # a validation of this step still has to compete for the best model
                    patches.keep(saver, "_last_global_step_saved")
                path = save(saver, trainer)
        if not path:
            path = os.path.join(trainer.default_root_dir, f"stopped-step={self._step}.ckpt")
            trainer.save_checkpoint(path)
        return path


def _save_as_usual(saver: Any, trainer: Any) -> str:
    if saver._last_global_step_saved != trainer.global_step:
        metrics = saver._monitor_candidates(trainer)
        if saver.monitor is None and saver.save_top_k:
            saver._save_topk_checkpoint(trainer, metrics)
        elif saver.save_last is not True:
            saver._save_checkpoint(trainer, saver._get_metric_interpolated_filepath_name(metrics, trainer))
        saver._save_last_checkpoint(trainer, metrics)
    return str(saver._last_checkpoint_saved)


def _save_beside_last(saver: Any, trainer: Any) -> str:
    """Uses only public names. `ckpt_path="last"` takes the newest file whose name begins so."""
    path = str(saver.format_checkpoint_name({}, f"{saver.CHECKPOINT_NAME_LAST}-{trainer.global_step}"))
    trainer.save_checkpoint(path)
    return path


_gather = tolerated("save the random states of all ranks")(own_checkpoints.gather_states)
_mend = tolerated("resume within the epoch's data")(own_checkpoints.mend)
