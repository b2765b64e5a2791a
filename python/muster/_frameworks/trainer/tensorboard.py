"""Makes TensorBoard see one run, with each step once."""

from __future__ import annotations

import os
from typing import Any

from transformers.integrations import TensorBoardCallback, integration_utils

from ..tensorboard import purge
from .callbacks import Callbacks


class TensorBoard:
    """The TensorBoard log of one process, through all its groups. Lines that a tail logs are written when it ends, so a tail
    that is repeated has usually written nothing.

    folder: of the event files
    """

    def __init__(self, trainer: Any, callbacks: Callbacks) -> None:
        self._trainer, self._callbacks = trainer, callbacks
        self.folder: str | None = None
        self._waiting: list[tuple[tuple[int, int], dict[str, Any]]] = []
        self._written = (-1, 0)  # the step and the length of the history
        self._begun = False

    @staticmethod
    def takes(callback: Any) -> bool:
        return isinstance(callback, TensorBoardCallback)

    def own_folder(self) -> str | None:
        """Where this process would write. By default the name contains the time and the host."""
        args = self._trainer.args
        for callback in self._writers():
            return str(_folder_owner(callback, args).logging_dir or os.path.join(args.output_dir, integration_utils.default_logdir()))
        return None

    def begin(self, first_step: int | None) -> None:
        """first_step: the first that will be logged again; None if nothing was logged yet"""
        self._waiting = []
        if first_step is not None and self._written[0] == first_step:
            first_step += 1
        elif first_step is not None and self._written[0] > first_step:
            self._written = (-1, 0)
        if not self._trainer.state.is_world_process_zero:
            return
        for callback in self._writers():
            if not self._begun:
                _folder_owner(callback, self._trainer.args).logging_dir = self.folder or self.own_folder()
                self._callbacks.deliver(callback, "on_train_begin")
            if first_step is not None and callback.tb_writer is not None:
                purge(callback.tb_writer, first_step)
        self._begun = True

    def log(self, logs: dict[str, Any]) -> None:
        state = self._trainer.state
        if state.is_world_process_zero:
            self._waiting.append(((state.global_step, len(state.log_history)), dict(logs)))

    def write(self) -> None:
        waiting, self._waiting = self._waiting, []
        for place, logs in waiting:
            if place > self._written:
                for callback in self._writers():
                    self._callbacks.deliver(callback, "on_log", logs=logs)
                self._written = place

    def _writers(self) -> list[Any]:
        return [callback for callback in self._trainer.callback_handler.callbacks if self.takes(callback)]


def _folder_owner(callback: Any, args: Any) -> Any:
    """The callback from transformers 5 on."""
    return callback if hasattr(callback, "logging_dir") else args
