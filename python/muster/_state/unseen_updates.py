"""Notices the updates of a script that has bound `optimizer.step` before Muster wrapped it. They cannot be undone."""

from __future__ import annotations

from typing import Any

import torch

from .._private_names.torch import RECOVERY

WARNING = (
    "an optimizer's state has changed in a step without a call of `optimizer.step()` that Muster has seen. If the script binds or"
    " compiles that method before run.restore, do so afterwards; otherwise steps are slower, and a failure may roll back to a snapshot"
)


class UnseenUpdates:
    """It watches each optimizer only until Muster sees an update of it."""

    def __init__(self, optimizers: list[Any]) -> None:
        self._optimizers = list(optimizers) if RECOVERY.works else []
        self._stamps: dict[int, list[Any]] = {}  # by the optimizer's address

    def seen(self, optimizer: Any) -> None:
        if self._optimizers:
            self._optimizers = [each for each in self._optimizers if each is not optimizer]

    def step_begins(self) -> None:
        self._stamps = {id(each): _stamp(each) for each in self._optimizers}

    def has_happened(self) -> bool:
        """Since `step_begins`."""
        return any(self._stamps[id(each)] != _stamp(each) for each in self._optimizers if id(each) in self._stamps)

    def forget(self) -> None:
        """Until the next `step_begins`."""
        self._stamps = {}


def _stamp(optimizer: Any) -> list[Any]:
    states = getattr(optimizer, "state", {}).values()  # a wrapper may have none
    values: list[Any] = [value for state in states if isinstance(state, dict) for value in state.values()]
    return [value._version for value in values if torch.is_tensor(value)] + [value for value in values if isinstance(value, (int, float))]
