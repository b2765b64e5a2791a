"""Recovery in place for Lightning's Trainer. Read `fit`, `entry` and `steps` first."""

from __future__ import annotations

import functools
import inspect
import os
from types import ModuleType
from typing import Any

from ... import adapters
from . import devices, loggers
from .fit import Fit
from .package import Package


class LightningAdapter(adapters.Adapter):
    """For `lightning.pytorch` and for `pytorch_lightning`."""

    def __init__(self, module: ModuleType) -> None:
        super().__init__(module)
        self._package = Package(module)
        self._has_trained = False

    def install(self) -> None:
        reason = self._package.missing_name()
        if reason:
            self._restart_at_fit(reason)
        else:
            self._recover_in_fit()

    def _restart_at_fit(self, reason: str) -> None:
        """Not at the import, since scripts for Fabric and for other frameworks import this package too."""
        stock = self._package.root.Trainer
        plain = stock.fit

        @functools.wraps(plain)
        def fit(trainer: Any, *arguments: Any, **named: Any) -> Any:
            if not adapters.active():
                return plain(trainer, *arguments, **named)
            adapters.restart_as_whole(reason)
            return stock.fit(trainer, *arguments, **named)  # again, through the hooks of scripts that are restarted

        stock.fit = fit

    def _recover_in_fit(self) -> None:
        package, stock = self._package, self._package.root.Trainer
        devices.follow_launch(package, adapters.first_world_size)
        loggers.find_own_folders(package, self._continues_logs)
        plain = stock._fit_impl  # within Lightning's handler of exceptions, which would move the model to the CPU

        @functools.wraps(plain)
        def fit(trainer: Any, *arguments: Any, **named: Any) -> None:
            given = inspect.signature(plain).bind(trainer, *arguments, **named).arguments
            Fit(package, trainer, lambda: plain(trainer, *arguments, **named), given).train()
            self._has_trained = True

        stock._fit_impl = fit

    def _continues_logs(self) -> bool:
        return not self._has_trained and (adapters.ahead() or os.environ.get("TORCHELASTIC_RESTART_COUNT") != "0")
