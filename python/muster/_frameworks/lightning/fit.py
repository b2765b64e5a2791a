"""One call of `Trainer.fit`, through all the process groups that the process joins."""

from __future__ import annotations

import contextlib
import copy
import functools
import math
import os
from collections.abc import Callable
from typing import Any

from torch.utils.data import Dataset

from ... import adapters
from ..._patching import Patches
from ..._state import scalers
from ...adapters._resuming import prefer_newer_in_place
from ...run import Run
from ..ddp import FormerWrappers
from . import devices, support
from .batches import Batches
from .counters import Counters
from .entry import Entry
from .first_start import FirstStart
from .hooks import Hooks
from .loggers import Logs
from .own_checkpoints import InPlace, step_of
from .own_state import OwnState
from .package import Package
from .progress import Flags
from .sigterm import Sigterm


class Fit:
    """plain: calls Lightning's own `_fit_impl`"""

    def __init__(self, package: Package, trainer: Any, plain: Callable[[], None]) -> None:
        self._package, self._trainer, self._plain = package, trainer, plain
        self._hooks = Hooks(package, trainer)
        self._batches = Batches(package, trainer)
        self._settings = devices.BatchSettings(package, trainer)
        self._counters = Counters(trainer)
        self._initial_counters = self._counters.state()
        self._initial_flags: tuple[bytes, bytes] | None = None
        self._own: OwnState | None = None
        self._initial_own: dict[str, Any] = {}
        self._entered = False
        self._wrappers = FormerWrappers()
        self._shows_bar = getattr(trainer.progress_bar_callback, "is_enabled", False)

    def train(self) -> None:
        trainer = self._trainer
        sharded = support.is_sharded(self._package, trainer)
        if not sharded:  # `setup` may ask for the mesh
            self._hooks.set_up_ahead(adapters.ahead())
        with Patches() as patches:
            Sigterm(self._package.name, trainer, patches).install()
            self._train(sharded)

    def _train(self, sharded: bool) -> None:
        trainer, strategy = self._trainer, self._trainer.strategy
        adapters.train(
            self._enter,
            self._plain,
            sharded=sharded,
            reenter=not sharded,  # `fully_shard` binds the module to its mesh for good
            cpu=strategy.root_device.type == "cpu",
            backend=getattr(strategy, "process_group_backend", None),
            inputs={"the training data": self._datasets()},
            output_folder=support.output_folder(trainer),
        )

    def _datasets(self) -> list[Any]:
        """The datasets that exist before Lightning asks for its loaders."""
        source = self._trainer.fit_loop._data_source
        if source.is_module():
            return [value for value in vars(source.instance).values() if isinstance(value, Dataset) or hasattr(value, "column_names")]
        combined = self._package.root.utilities.CombinedLoader
        loaders = source.instance if isinstance(source.instance, combined) else combined(source.instance)
        return [getattr(loader, "dataset", None) for loader in loaders.flattened]

    def _enter(self, run: Run) -> None:
        trainer = self._trainer
        if run.world_size > 1 and not hasattr(trainer.strategy, "parallel_devices"):
            adapters.restart_as_whole(f"the Trainer uses one device, and the run has grown to {run.world_size} ranks")
        with Patches() as patches:
            self._reset(run, patches)
            logs = Logs(self._package, trainer, run, patches, self._entered)
            self._entered = True
            start = None if run.step else FirstStart()
            self._save_config_once(run, start)
            self._hooks.install(run, patches)
            self._batches.install(run, patches)
            self._settings.follow_loader(run, adapters.first_world_size(), patches)  # after `Hooks`, which keeps a survivor's loader
            InPlace(trainer, self._batches, run).install(patches)
            patches.skip(trainer._callback_connector, "_attach_model_callbacks")
            patches.skip(trainer._signal_connector, "register_signal_handlers")  # Muster ends the run at a step
            patches.wrap(trainer.strategy, "setup", lambda plain, _: self._wrap_module(plain, run))
            patches.wrap(trainer, "_run_sanity_check", lambda plain: self._check_sanity(plain, run))
            patches.wrap(trainer.fit_loop, "on_run_start", lambda plain: self._start_loop(plain, run, logs, start, patches))
            patches.wrap(trainer._checkpoint_connector, "_select_ckpt_path", functools.partial(self._checkpoint, run, start))
            if start:
                logs.load(start.recall("logs", logs.state))
            else:
                patches.set(trainer, "enable_autolog_hparams", False)
            try:
                self._plain()
            except BaseException:
                self._leave()
                raise

    def _checkpoint(self, run: Run, start: FirstStart | None, plain: Callable[..., Any], *arguments: Any, **named: Any) -> str | None:
        """Returns the script's checkpoint if training begins with it, and None if Muster restores the state."""
        find = functools.partial(plain, *arguments, **named)
        path = _first_checkpoint(start, find) if start else None

        def own_step() -> int:
            step = step_of(path if start else find(), not self._trainer.lightning_module.automatic_optimization)
            return int(step) if math.isfinite(step) else 0

        prefer_newer_in_place(run, own_step)
        return path

    def _reset(self, run: Run, patches: Patches) -> None:
        """Makes the Trainer what it was when the script called `fit`, for this group."""
        trainer = self._trainer
        devices.bind(trainer, run)
        self._settings.scale(run, adapters.first_world_size())
        self._counters.load(self._initial_counters)
        trainer.training = True
        patches.keep(trainer.lightning_module, "forward")  # Lightning redirects it around each call of DDP
        if self._shows_bar:  # Lightning disables it again on all ranks but 0
            trainer.progress_bar_callback.enable()

    def _save_config_once(self, run: Run, start: FirstStart | None) -> None:
        """The SaveConfigCallback of LightningCLI refuses a file that exists. The refusal stands for another run's file."""
        trainer = self._trainer
        for callback in (each for each in trainer.callbacks if hasattr(each, "already_saved")):
            name = getattr(callback, "config_filename", "")
            foreign = start and start.recall(f"config {name}", functools.partial(_is_in_log_dir, trainer, name))
            if run.generation != 1 and not foreign:
                callback.already_saved, callback.overwrite = bool(run.step), True

    def _wrap_module(self, plain: Callable[[Any], None], run: Run) -> None:
        """DDP reduces the parameters that are trained when it is made."""
        trainer = self._trainer
        flags = Flags(trainer.lightning_module)
        self._initial_flags = self._initial_flags or flags.state()
        flags.load(self._initial_flags)
        if run.step or run.generation != 1:  # DDP must not overwrite survivors with the weights of a new rank 0
            run.register(model=trainer.lightning_module)
        plain(trainer)
        self._wrappers.lead_to(trainer.strategy.model)

    def _check_sanity(self, plain: Callable[[], None], run: Run) -> None:
        trainer = self._trainer
        if self._own is None:
            self._own = OwnState(self._package, trainer)
            self._initial_own = copy.deepcopy(self._own.state())
        elif not run.step:
            self._own.script.start_over()
            self._own.reset(self._initial_own)
            self._own.load(copy.deepcopy(self._initial_own))
        self._own.look()
        run.late_code = self._hooks.late_code
        run.is_final_in_backward = not run.late_code()
        self._own.script.attach(run, trainer.optimizers)
        self._own.script.watch(self._own.roots)
        if not run.step:
            plain()
        elif trainer.enable_validation and trainer.num_sanity_val_steps:
            trainer.fit_loop.epoch_loop.val_loop.setup_data()

    def _start_loop(self, plain: Callable[[], None], run: Run, logs: Logs, start: FirstStart | None, patches: Patches) -> None:
        plain()
        assert self._own
        Entry(self._package, self._trainer, run, self._batches, self._own, logs, patches).begin(start)

    def _leave(self) -> None:
        """Drops what a step that was cut short leaves behind."""
        trainer = self._trainer
        module, bar = trainer.lightning_module, trainer.progress_bar_callback
        trainer.strategy.model = module
        module._current_fx_name = None
        vars(trainer.strategy)["_pl_static_graph_delay_done"] = False
        getattr(trainer.profiler, "current_actions", {}).clear()
        scalers.abandon_step([trainer.scaler])
        if bar:
            self._close(bar)

    def _close(self, bar: Any) -> None:
        trainer, stock = self._trainer, self._package.root.callbacks
        bar.reset_dataloader_idx_tracker()
        if isinstance(bar, stock.RichProgressBar):
            stock.RichProgressBar.teardown(bar, trainer, trainer.lightning_module, trainer.state.fn)
        for name in ("train_progress_bar", "val_progress_bar") if isinstance(bar, stock.TQDMProgressBar) else ():
            with contextlib.suppress(TypeError):  # it has not been shown yet
                getattr(bar, name).close()


def _is_in_log_dir(trainer: Any, name: str) -> bool:
    """Called by all ranks."""
    return os.path.isfile(os.path.join(trainer.log_dir or "", name))


def _first_checkpoint(start: FirstStart, find: Callable[[], Any]) -> str | None:
    """With `ckpt_path="last"`, a run that starts over would find a checkpoint of the steps that were rolled back."""
    found = find()
    path: str | None = start.recall("ckpt_path", lambda: found and os.fspath(found))
    return path
