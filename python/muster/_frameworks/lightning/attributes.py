"""The attributes that training changes in Lightning's own callbacks, of which their `state_dict` has only some. States of release
29a0adb9 have those of the script's module, datamodule and callbacks in the same form."""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import Any

from ..._objects import packing
from ..._objects.copies import VALUE_BYTES_MAX
from ..._objects.held import ChangeDetector, Held
from ..._objects.nodes import is_same
from ..._objects.walker import REFILLED
from ..._state import rng


class Attributes:
    """The attributes of one callback. Those that still have the value that they had at construction are not recorded.

    label: names the callback in records and messages
    ignored: the attributes that Lightning manages
    """

    def __init__(self, label: str, owner: Any, ignored: Collection[str], packer: packing.Packer) -> None:
        self.label = label
        self._values, self._ignored, self._packer = vars(owner), ignored, packer
        self._initial = {name: Held(value, cloned_bytes_max=VALUE_BYTES_MAX) for name, value in self._values.items() if name not in ignored}
        self._changed: dict[str, None] = {}
        self._detector = ChangeDetector()
        self._packed: dict[str, Any] | None = None

    def state(self) -> dict[str, Any]:
        if self._detector.has_changed([*self._values, *self._values.values()]) or self._packed is None:
            names = [name for name in self._find_changed() if name in self._values]
            self._packed = {name: self._packer.pack((self.label, name), self._values[name]) for name in names}
        return {**self._packed}

    def _find_changed(self) -> dict[str, None]:
        for name, value in self._values.items():
            if name in self._ignored or name in self._changed:
                continue
            initial = self._initial.get(name)
            is_changed = not initial or not is_same(initial.values[0], value) or initial.has_changed()
            if is_changed and (isinstance(value, (tuple, *REFILLED)) or Held(value).size < math.inf):
                self._changed[name] = None
        return self._changed

    def reset(self, state: dict[str, Any]) -> list[str]:
        """Undoes the changes that `state` does not have, and puts back what was too large for it. Returns the names of what is lost."""
        lost = []
        for name in self._find_changed().keys() - state.keys():
            if name in self._initial:
                self._initial[name].restore()
                self._values[name] = self._initial[name].values[0]
            else:
                self._values.pop(name, None)
        for name, packed in state.items():
            if packing.is_ticket(packed):
                try:
                    self._values[name] = self._packer.redeem((self.label, name), packed)
                except KeyError:
                    if packing.has_changed(packed):
                        lost.append(f"{self.label}.{name}")
        return lost

    def load(self, state: dict[str, Any]) -> None:
        """After `reset`."""
        self._packed = None
        self._changed.update(dict.fromkeys(load_into(self._values, state, self._ignored)))


def load_into(values: dict[str, Any], state: dict[str, Any], ignored: Collection[str]) -> list[str]:
    """Returns the names that it has assigned. Only states of earlier releases have generators.

    values: the attributes of an object"""
    assigned = []
    for name, packed in state.items():
        if type(packed) is tuple and packed[0] == "generator":
            if rng.is_generator(values.get(name)):
                rng.Generator(values[name]).load_state_dict(packed[1])
        elif not packing.is_ticket(packed) and name not in ignored:
            values[name] = packing.unpack(packed, values.get(name))
            assigned.append(name)
    return assigned
