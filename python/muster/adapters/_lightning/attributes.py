"""The attributes that training changes in Lightning's own callbacks, of which their `state_dict` has only some. States of release
29a0adb9 have those of the script's module, datamodule and callbacks in the same form."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from ..._state import rng
from ..._state.plain import refill
from . import values
from .values import Packer


class Attributes:
    """Of one object. Those that still have the value that they had at construction are not recorded.

    label: names the object in records and messages
    ignored: the attributes that Lightning manages
    """

    def __init__(self, label: str, owner: Any, ignored: Collection[str], packer: Packer) -> None:
        self.label = label
        self._values, self._ignored, self._packer = vars(owner), ignored, packer
        own = {name: value for name, value in self._values.items() if name not in ignored}
        self._stamps = {name: values.stamp(value) for name, value in own.items()}
        self._stamped = {name: values.copied(value) for name, value in own.items()}  # keeps the stamps' addresses in use
        self._initial = {name: values.copied(value, clone=True) for name, value in own.items()}
        self._generators = {name: rng.Generator(value) for name, value in own.items() if rng.is_generator(value)}
        self._changed: dict[str, None] = {}
        self._detector = values.ChangeDetector()
        self._packed: dict[str, Any] | None = None

    def state(self) -> dict[str, Any]:
        if self._detector.has_changed([*self._values, *self._values.values()]) or self._packed is None:
            names = [name for name in self._find_changed() if name in self._values]
            self._packed = {name: self._packer.pack((self.label, name), self._values[name]) for name in names}
        return {**self._packed, **{name: ("generator", generator.state_dict()) for name, generator in self._generators.items()}}

    def _find_changed(self) -> dict[str, None]:
        for name, value in self._values.items():
            if name in self._ignored or name in self._changed or self._stamps.get(name) == values.stamp(value):
                continue
            if isinstance(value, values.CONTAINERS) or values.size(value) < float("inf"):
                self._changed[name] = None
        return self._changed

    def reset(self, state: dict[str, Any]) -> list[str]:
        """Undoes the changes that `state` does not have, and puts back what was too large for it. Returns the names of what is lost."""
        lost = []
        for name in list(self._find_changed()):
            if name not in state and name in self._initial:
                self._assign(name, values.copied(self._initial[name], clone=True))
            elif name not in state:
                self._values.pop(name, None)
        for name, packed in state.items():
            if values.is_ticket(packed):
                try:
                    self._assign(name, self._packer.redeem((self.label, name), packed))
                except KeyError:
                    if values.has_changed(packed):
                        lost.append(f"{self.label}.{name}")
        return lost

    def load(self, state: dict[str, Any]) -> None:
        """After `reset`."""
        self._packed = None
        for name, packed in state.items():
            if name in self._generators:
                self._generators[name].load_state_dict(packed[1])
            elif not values.is_ticket(packed) and name not in self._ignored:
                self._values[name] = values.unpack(packed, self._values.get(name))
                self._changed[name] = None

    def _assign(self, name: str, value: Any) -> None:
        self._values[name] = refill(self._values.get(name), value)
