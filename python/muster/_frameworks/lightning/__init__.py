"""The adapter for Lightning's Trainer. Read `training` first, and then `fit`, `entry` and `steps` for recovery in place."""

from __future__ import annotations

import inspect
import os
from types import ModuleType
from typing import Any, Callable

from ... import adapters
from ..._patching import Patches
from ..._recovery import rank
from . import devices, events, loggers
from .package import Package


class LightningAdapter(adapters.Adapter):
    """For `lightning.pytorch` and for `pytorch_lightning`. A missing private name counts only once the script calls `fit`, since
    scripts for Fabric and for other frameworks import this package too."""

    follows = True

    def __init__(self, module: ModuleType) -> None:
        super().__init__(module)
        self._package = Package(module)
        self._has_trained = False

    def install(self) -> None:
        package = self._package
        is_known = not package.missing_name()
        if is_known and adapters.active():
            devices.follow_launch(package, adapters.first_world_size)
            loggers.name_event_files(package)
        if is_known:
            loggers.find_own_folders(package, self._continues_logs)
        # `_fit_impl` runs within Lightning's handler of exceptions, which would move the model to the CPU at each failure.
        Patches().wrap(package.root.Trainer, "_fit_impl" if is_known else "fit", self._fit)
        events.install(package)

    def _fit(self, plain: Callable[..., Any], trainer: Any, *arguments: Any, **named: Any) -> Any:
        from .training import LightningTraining

        self._package.fits += 1
        given = inspect.signature(plain).bind(trainer, *arguments, **named).arguments
        training = LightningTraining(self._package, trainer, lambda: plain(trainer, *arguments, **named), given)
        result = training.run(training.train)
        self._has_trained = True
        return result

    def _continues_logs(self) -> bool:
        if self._has_trained or "MUSTER_RUN_ID" not in os.environ:
            return False
        is_resumed = rank.hooked() and (rank.this().restarted or rank.this().is_requeued)
        return is_resumed or adapters.ahead() or os.environ.get("TORCHELASTIC_RESTART_COUNT") != "0"
