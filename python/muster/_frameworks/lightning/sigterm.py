"""Takes the place of Lightning's handler of SIGTERM, which starts a broadcast in the midst of a step, and saves nothing.

A stopped `fit` still ends with Lightning's `SIGTERMException`, so `on_exception`, `finally` blocks and exit handlers run.
"""

from __future__ import annotations

import importlib
import signal
import threading
from types import FrameType
from typing import Any, Callable

from ..._agent import signals
from ..._patching import Patches


class Sigterm:
    """For one call of `fit`. It is made before Lightning sets its handlers."""

    def __init__(self, package: str, trainer: Any, patches: Patches) -> None:
        self._trainer, self._patches = trainer, patches
        self._error = importlib.import_module(f"{package}.utilities.exceptions").SIGTERMException(128 + signal.SIGTERM)
        self._package = package
        self._script_handler = signals.handler_of(signal.SIGTERM)
        self._was_handled = False

    def install(self) -> None:
        """Call it once Lightning has set its handlers, if it sets any."""
        current = signals.handler_of(signal.SIGTERM)
        is_lightnings = type(current).__module__.startswith(f"{self._package}.")
        if threading.current_thread() is not threading.main_thread() or not (is_lightnings or current == self._script_handler):
            return
        if callable(self._script_handler):
            self._patches.wrap(self._trainer.fit_loop.epoch_loop, "on_advance_end", self._end_batch)
            self._patches.callback(signal.signal, signal.SIGTERM, self._script_handler)
            signal.signal(signal.SIGTERM, self._handle)
        else:
            self._patches.enter_context(signals.sigterm_raises(self._error))
            if is_lightnings:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        self._was_handled = True
        self._script_handler(number, frame)

    def _end_batch(self, plain: Callable[..., None], *arguments: Any) -> None:
        """The hooks of one more batch get to see what the script's handler has done."""
        was_handled = self._was_handled
        plain(*arguments)
        if was_handled:
            raise self._error
