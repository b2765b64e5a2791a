"""Objects that a script registers after `run.restore`, because they come to exist during training."""

from __future__ import annotations

import pickle
from typing import Any

from . import records, validation

NAME = "muster.later"


class LaterObjects:
    """Together one object of each rank. A state that was restored waits here until its object is registered."""

    def __init__(self) -> None:
        self._objects: dict[str, Any] = {}
        self._initial: dict[str, bytes] = {}
        self._waiting: dict[str, Any] = {}

    def __bool__(self) -> bool:
        return bool(self._objects or self._waiting)

    def add(self, name: str, value: Any) -> None:
        self._objects[name], self._initial[name] = value, records.dumps(value.state_dict())
        if name in self._waiting:
            validation.load(name, value, self._waiting.pop(name))

    def reset(self) -> None:
        """For the next group. An object that was registered in the interrupted step is in no record, and may be used again."""
        objects, self._objects = self._objects, {}
        for name, value in objects.items():
            validation.load(name, value, pickle.loads(self._initial[name]))

    def state_dict(self) -> dict[str, Any]:
        return {**self._waiting, **{name: value.state_dict() for name, value in self._objects.items()}}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._waiting = dict(state)
