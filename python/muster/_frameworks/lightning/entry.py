"""One entry into `fit`, which lasts as long as one process group.

Every rank runs Lightning's code from the start of `fit` to the start of its loop, with the counters at 0. There Muster
restores the state, and the rest of the interrupted epoch runs. Loops, callbacks, the datamodule and the precision plugin load
their own `state_dict`. `fit(ckpt_path=...)` itself would begin the epoch's data anew and drop the epoch's metrics.
"""

from __future__ import annotations

import copy
import weakref
from collections.abc import Callable
from fractions import Fraction
from typing import Any

from ... import adapters
from ..._patching import Patches
from ..._state import added_groups
from ..._state.perrank import PerRank
from ..._state.plain import PlainState
from ..._state.rankplan import STATE_LOST
from ...run import Run
from .. import ddp
from . import own_state, support
from .batches import Batches
from .checkpoints import CheckpointFiles
from .counters import Counters
from .first_start import FirstStart
from .loggers import Logs
from .package import Package
from .progress import Flags, Plugins
from .steps import Steps

_constructed: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()  # each trainer's first `accumulate_grad_batches`


class Entry:
    """Made by all ranks, just before the loop of `fit` begins."""

    def __init__(
        self, package: Package, trainer: Any, run: Run, batches: Batches, own: own_state.OwnState, logs: Logs, patches: Patches
    ) -> None:
        self._package, self._trainer, self._run, self._batches, self._own, self._logs = package, trainer, run, batches, own, logs
        self._counters, self._flags = Counters(trainer), Flags(trainer.lightning_module)
        self._plugins = Plugins(package, trainer)
        self._files = CheckpointFiles(package, trainer, run, patches)
        self._steps = Steps(package, trainer, run, batches, own)
        self._restored: dict[str, Any] = {}
        self._first_accumulation = _constructed.setdefault(trainer, trainer.accumulate_grad_batches)
        reason = not run.step and (support.why_unsupported_optimizers(trainer) or self._plugins.why_unsupported())
        if reason:
            adapters.restart_as_whole(reason)
        self._steps.install(patches)

    def begin(self, start: FirstStart | None) -> None:
        """Returns where an epoch begins, or where the loop is done.

        start: None after step 0"""
        trainer, run = self._trainer, self._run
        if start:
            self._files.load(start.recall("files", self._files.state))
        run.restore(
            model=trainer.lightning_module,
            **{f"optimizer{index}": optimizer for index, optimizer in enumerate(trainer.optimizers)},
            **{f"scheduler{index}": config.scheduler for index, config in enumerate(trainer.lr_scheduler_configs)},
            trainer=self._held("shared", self._shared_state),
            rank=PerRank(self._held("own", self._own_state), lambda states: own_state.resized(states, run), early=True),
        )
        restored, self._restored = self._restored, {}
        self._own.buffers.leave_to(run.running_statistics)
        self._steps.plan()
        if run.step:
            self._resume(restored["shared"], restored["own"])
        else:
            epoch = trainer.fit_loop.epoch_loop
            run.start_at(trainer.global_step if trainer.lightning_module.automatic_optimization else epoch._batches_that_stepped)

    def _held(self, name: str, state: Callable[[], Any]) -> PlainState:
        """The parts depend on each other, so they are loaded together after `restore`."""
        return PlainState(lambda: self._restored.get(name) or state(), lambda value: self._restored.update({name: value}))

    def _shared_state(self) -> dict[str, Any]:
        return {
            "world_size": self._run.world_size,
            "counters": self._counters.state(),
            "flags": self._flags.state(),
            "plugins": self._plugins.state(),
            "passes": self._batches.passes,
            "accumulation": self._trainer.accumulate_grad_batches,
            "first_accumulation": self._first_accumulation,
            "batch_size": self._batches.samples(),
            "finished": self._steps.finished,
            "repeats_epoch_start": self._steps.repeats_epoch_start,
            "syncs_buffers": ddp.syncs_buffers(self._trainer.strategy.model),
        }

    def _own_state(self) -> dict[str, Any]:
        return {
            "rank": self._run.rank,
            "own": self._own.state(),
            "reloads": self._batches.own_state(),
            "files": self._files.state(),
            "logs": self._logs.state(),
        }

    def _resume(self, shared: dict[str, Any], own: dict[str, Any]) -> None:
        run = self._run
        with run.running_statistics.kept():
            self._load(shared, own)
            self._batches.reload(own["reloads"])
            if not shared["finished"]:
                self._batches.set_epoch()
                self._start_epoch_again(shared["repeats_epoch_start"])
        lost = self._load(shared, own)
        incomplete = ", ".join(f"`{name}`" for name in sorted(set(self._own.metrics.incomplete)))
        if incomplete:  # a scheduler or a callback may act on the metric
            run.doubt(STATE_LOST, f"rank {run.rank} continues after step {run.step} without this epoch's earlier updates of {incomplete}")
        if lost:
            run.tuned(f"rank {run.rank} continues without {', '.join(lost)}, which Muster could not record in each step")
        self._logs.load(own["logs"])
        self._files.load(own["files"])
        self._steps.repeats_epoch_start = shared["repeats_epoch_start"]
        before = self._batches.resume(shared["passes"], within_pass=not shared["finished"])
        if shared["finished"]:
            run.begin_step()  # sets the random numbers, in case the script now asks for more epochs
        else:
            self._finish_epoch(self._batches_for_one(shared), before)

    def _batches_for_one(self, shared: dict[str, Any]) -> Fraction | None:
        """How many batches of this group have the samples of one restored batch; None at the same world size. Reports a
        global batch that changes, since the script may derive its batch size from the world size."""
        run, former, size = self._run, shared.get("batch_size"), self._batches.samples()
        if shared["world_size"] == run.world_size:
            return None
        if not (former and size):
            return Fraction(shared["world_size"], run.world_size)
        before, now = former * shared["world_size"], size * run.world_size
        totals = before * shared["accumulation"], now * self._trainer.accumulate_grad_batches
        if totals[0] != totals[1]:
            cause = f", because the script's batch size is {size} instead of {former}" if size != former else ""
            run.say(f"the global batch changes from {totals[0]} to {totals[1]} after step {run.step}{cause}")
        return Fraction(before, now)

    def _load(self, shared: dict[str, Any], own: dict[str, Any]) -> list[str]:
        """Returns the names of the values that could not be restored."""
        self._counters.load(shared["counters"])
        self._flags.load(shared["flags"])
        ddp.set_syncs_buffers(self._trainer.strategy.model, shared.get("syncs_buffers", True))
        is_edited = self._run.is_edited and shared.get("first_accumulation", self._first_accumulation) != self._first_accumulation
        if shared["world_size"] == self._run.world_size == adapters.first_world_size() and not is_edited:
            self._trainer.accumulate_grad_batches = shared["accumulation"]  # the script may change it between epochs
        lost = self._own.reset(own["own"])
        self._plugins.load(shared["plugins"], self._logs.is_own(own["logs"]))
        return lost + self._own.load(copy.deepcopy(own["own"]))

    def _start_epoch_again(self, with_hooks: bool) -> None:
        """The hooks may set unsaved values, such as the epoch of a dataset. Their changes to the saved state are undone."""
        trainer, call = self._trainer, self._package.part("trainer.call")
        if not with_hooks:
            if trainer.progress_bar_callback:
                trainer.progress_bar_callback.on_train_epoch_start(trainer, trainer.lightning_module)
            return
        groups = [(group, {**group}) for optimizer in trainer.optimizers for group in optimizer.param_groups]
        schedulers = [(config.scheduler, copy.deepcopy(config.scheduler.state_dict())) for config in trainer.lr_scheduler_configs]
        trainer._logger_connector._first_loop_iter = None
        with added_groups.repeated():
            call._call_callback_hooks(trainer, "on_train_epoch_start")
            call._call_lightning_module_hook(trainer, "on_train_epoch_start")
        for scheduler, state in schedulers:
            scheduler.load_state_dict(state)
        for group, settings in groups:
            group.update(settings)

    def _finish_epoch(self, factor: Fraction | None, before: int) -> None:
        """factor: as from `_batches_for_one`
        before: the batches of the epoch that precede the position in the data"""
        fit, run = self._trainer.fit_loop, self._run
        epoch, repeats = fit.epoch_loop, run.tail_pending
        if factor:
            self._convert_counters(factor)
        batch = None
        if repeats and self._own.outputs is not None:
            for _ in range(max(0, epoch.batch_progress.current.ready - before) if factor else 1):
                batch = next(fit._data_fetcher, (batch,))[0]
        self._batches.count_from(epoch.batch_progress.current.ready)
        if repeats:
            self._steps.repeat_tail(batch)
        with Patches() as patches:
            patches.skip(epoch, "reset")
            patches.skip(epoch, "on_run_start")
            fit.advance()
        fit.on_advance_end()
        fit.on_iteration_done()

    def _convert_counters(self, factor: Fraction) -> None:
        """Lightning's counters count the batches of one rank."""
        progress, batches = self._trainer.fit_loop.epoch_loop.batch_progress, self._trainer.num_training_batches
        whole = progress.is_last_batch and batches != float("inf")
        current = batches if whole else min(batches, int(progress.current.ready * factor))
        progress.total.increment_by(int(progress.total.ready * factor) - progress.total.ready)
        progress.current.increment_by(current - progress.current.ready)
        progress.is_last_batch = progress.is_last_batch or current == batches
