"""Tells Muster where the steps of Lightning's loop begin and commit.

A step commits when the optimizer and the schedulers have stepped. Its tail is all that follows until the next batch is
fetched: `on_train_batch_end`, logging, validation, checkpoints, the end of the epoch and the start of the next.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import torch

from ... import adapters
from ..._groups.spread import gather
from ..._patching import Patches
from ..._patching.compiler import uncompiled
from ..._tensors import readback
from ...run import Run
from .batches import Batches
from .hooks import versions
from .own_state import OwnState
from .package import Package

UNCOMMITTED_UPDATES_MAX = 64


class Steps:
    """Tracks the steps of Lightning's loop in one group.

    finished: the loop has ended
    repeats_epoch_start: a recovery in this epoch calls `on_train_epoch_start` again
    """

    def __init__(self, package: Package, trainer: Any, run: Run, batches: Batches, own: OwnState) -> None:
        self._package, self._trainer, self._run, self._batches, self._own = package, trainer, run, batches, own
        self._call = package.part("trainer.call")
        self._call_callbacks = self._call._call_callback_hooks
        self._automatic = trainer.lightning_module.automatic_optimization
        self._wants_batch = any(package.is_scripts(each, "on_train_batch_end") for each in (trainer.lightning_module, *trainer.callbacks))
        self.finished = self.repeats_epoch_start = False
        self._open, self._is_first_batch = False, not run.step
        self._global_step = self._count = self._uncommitted = 0
        self._losses: list[Any] = []
        self._ahead: list[Any] = []  # the same, but with that of the batch whose update is to come
        self._read_ahead = uncompiled(self._queue_copies)  # a manual backward pass is part of `training_step`
        self._read_loss: Any = None  # its copy lasts as long as the tensor does
        self._gradients: list[Any] = []
        self._stepped: set[int] = set()  # optimizers by their addresses, in this batch
        self._pending: set[int] = set()  # those whose gradients have changed since they stepped

    def install(self, patches: Patches) -> None:
        fit = self._trainer.fit_loop
        epoch = fit.epoch_loop
        patches.wrap(self._call, "_call_callback_hooks", self._callback_hooks)
        patches.wrap(fit, "on_advance_start", self._start_epoch)
        patches.wrap(fit, "on_run_end", self._end)
        patches.wrap(epoch, "advance", self._advance)
        patches.wrap(epoch.val_loop, "run", self._validate)
        patches.skip(epoch, "_broadcast_sigterm_tensor")  # a collective in each batch; Muster ends the run at a step
        self._run.skipping.loss_ahead = lambda: self._mean_loss(self._ahead)
        if self._automatic:
            patches.wrap(epoch.automatic_optimization, "_training_step", self._training_step)
        elif self._run.device.type == "cuda":
            patches.wrap(self._trainer.strategy, "backward", self._manual_backward)
        if not self._automatic and len(self._trainer.optimizers) > 1:
            patches.wrap(self._trainer.strategy, "optimizer_step", self._optimizer_step)

    def plan(self) -> None:
        trainer = self._trainer
        total = trainer.estimated_stepping_batches
        if math.isfinite(total) and total > 0 and (self._automatic or trainer.max_steps == -1):
            self._run.plan(total)

    def _start_epoch(self, plain: Callable[[], None]) -> None:
        fit, module = self._trainer.fit_loop, self._trainer.lightning_module
        started, weights = fit.epoch_progress.total.started, versions(module)
        plain()
        self.repeats_epoch_start = fit.epoch_progress.total.started != started and versions(module) == weights

    def _advance(self, plain: Callable[[Any], None], fetcher: Any) -> None:
        if not self._open:
            self._own.outputs = None
            self._run.begin_step()
            self._own.pin()
            self._open, self._batches.repeats_last = True, self._wants_batch
            self._global_step, self._count, self._losses = self._trainer.global_step, 0, []
            self._gradients, self._stepped, self._pending = self._gradient_versions(), set(), set()
        plain(fetcher)

    def _training_step(self, plain: Callable[..., Any], *arguments: Any) -> Any:
        """The outputs have to be in the record that is written during the backward pass."""
        result = plain(*arguments)
        if self._wants_batch:
            self._own.outputs = {} if result.loss is None else result.asdict()
        if self._run.device.type == "cuda":
            self._read_ahead(result.loss)
        self._ahead = self._losses if result.loss is None else [*self._losses, result.loss]
        return result

    def _manual_backward(self, plain: Callable[..., Any], loss: Any, *arguments: Any, **named: Any) -> Any:
        self._read_ahead(loss.detach() if isinstance(loss, torch.Tensor) and loss.numel() == 1 else None)
        return plain(loss, *arguments, **named)

    def _queue_copies(self, loss: Any) -> None:
        self._run.running_statistics.read_ahead()
        self._own.read_ahead()
        self._read_loss = None if loss is None else readback.begin(loss)

    def _optimizer_step(self, plain: Callable[..., Any], optimizer: Any, *arguments: Any, **named: Any) -> Any:
        self._stepped.add(id(optimizer))
        return plain(optimizer, *arguments, **named)

    def _callback_hooks(self, plain: Callable[..., None], trainer: Any, name: str, *arguments: Any, **named: Any) -> None:
        if name == "on_train_batch_end" and trainer is self._trainer:
            self._end_batch(arguments[0])
        plain(trainer, name, *arguments, **named)

    def _end_batch(self, outputs: Any) -> None:
        run = self._run
        if self._is_first_batch:
            self._check_metrics()
        self._count += 1
        if outputs and outputs.get("loss") is not None:
            self._losses.append(outputs["loss"])
        if self._trainer.global_step == self._global_step and not run.state.updated() or self._holds_gradients():
            return
        if self._wants_batch and not self._automatic:
            self._own.outputs = outputs
        self._own.buffers.step_ends()
        run.report(self._mean_loss(self._losses), self._count * self._batches.samples() * run.world_size)
        run.commit_step(tail=True)
        self._own.pin()
        self._open = self._batches.repeats_last = False
        self._uncommitted = 0

    def _check_metrics(self) -> None:
        """A snapshot has room for any metric. The ranks decide together, because the level is fixed once one of them has committed."""
        self._is_first_batch = False
        reason = next(filter(None, gather(self._own.metrics.why_too_large())), None)
        if reason and not self._trainer.reload_dataloaders_every_n_epochs:  # with which a restart would have no snapshots
            adapters.restart_as_whole(reason)

    def _mean_loss(self, losses: list[Any]) -> float | None:
        """Lightning has divided each by the number of batches that it accumulates."""
        share = self._trainer.accumulate_grad_batches / len(losses) if losses else 0
        return sum(float(each.mean() if each.dim() else each) for each in map(readback.read, losses)) * share if losses else None

    def _gradient_versions(self) -> list[Any]:
        if self._automatic or len(self._trainer.optimizers) == 1:
            return []
        gradients = [[p.grad for group in optimizer.param_groups for p in group["params"]] for optimizer in self._trainer.optimizers]
        return [[(id(each), each._version) for each in of_one if each is not None] for of_one in gradients]

    def _holds_gradients(self) -> bool:
        """Whether one of several optimizers accumulates gradients for a later batch. A commit would not keep them."""
        before, self._gradients = self._gradients, self._gradient_versions()
        stepped, self._stepped = self._stepped, set()
        for optimizer, now, then in zip(self._trainer.optimizers, self._gradients, before):
            if not now or id(optimizer) in stepped:
                self._pending.discard(id(optimizer))
            elif now != then:
                self._pending.add(id(optimizer))
        if not stepped or not self._pending:
            return False
        self._uncommitted += 1
        if self._uncommitted == UNCOMMITTED_UPDATES_MAX:
            self._run.say(f"for {self._uncommitted} batches some optimizer had unused gradients; a recovery at this step drops them")
        return self._uncommitted < UNCOMMITTED_UPDATES_MAX

    def _validate(self, plain: Callable[[], Any]) -> Any:
        self._run.guard_parameters()
        return plain()

    def _end(self, plain: Callable[[], None]) -> None:
        self.finished, self._own.outputs, self._batches.repeats_last = True, None, False
        self._run.end_steps()
        self._own.pin()
        plain()

    def repeat_tail(self, batch: Any) -> None:
        """What Lightning does for a batch after its schedulers have stepped."""
        trainer = self._trainer
        epoch, logs = trainer.fit_loop.epoch_loop, trainer._logger_connector
        if batch is not None:
            batch = trainer.lightning_module._on_before_batch_transfer(trainer.precision_plugin.convert_input(batch), dataloader_idx=0)
            batch = trainer.strategy.batch_to_device(batch, dataloader_idx=0)
        self._run.begin_tail()
        epoch._results.batch, epoch._results.batch_size = batch, None
        self._call_callbacks(trainer, "on_train_batch_end", self._own.outputs, batch, epoch.batch_idx)
        self._call._call_lightning_module_hook(trainer, "on_train_batch_end", self._own.outputs, batch, epoch.batch_idx)
        logs.on_batch_end()
        epoch.batch_progress.increment_completed()
        logs.update_train_step_metrics()
        epoch.on_advance_end(trainer.fit_loop._data_fetcher)
