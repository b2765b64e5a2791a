"""Judges an iteration over the environment by what the code takes from it.

Libraries such as tqdm and fsspec look through all variables for those with a prefix. Each variable that differs between ranks is
handed to them as a probe. The iteration is harmless if the code has tested the probe's name, rejected it, and let go of its value.
"""

from __future__ import annotations

import os

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from typing import Any


class Probe(bytes):
    """The key of one variable in one iteration. `os.environ` decodes it to a `Name`, and its value to a `Value`."""

    variable = ""
    rejected = False
    taken = False  # whether the name has passed a test, or the value was used
    values = 0  # how many of its values are alive

    @staticmethod
    def of(variable: str) -> Probe:
        probe = Probe(os.fsencode(variable))
        probe.variable = variable
        return probe

    def decode(self, *_: Any, **__: Any) -> str:
        return Name.of(self.variable, self)

    def value(self) -> bytes:
        encoded = EncodedValue()
        encoded.probe = self
        return encoded

    def tested(self, passed: bool) -> bool:
        self.taken |= passed
        self.rejected |= not passed
        return passed

    def harmless(self) -> bool:
        return self.rejected and not self.taken and not self.values


class Name(str):
    """Reports the tests that it passes and fails."""

    probe: Probe

    @staticmethod
    def of(text: str, probe: Probe) -> Name:
        name = Name(text)
        name.probe = probe
        return name

    def encode(self, *_: Any, **__: Any) -> bytes:
        return self.probe

    def lower(self) -> str:
        return Name.of(super().lower(), self.probe)

    def upper(self) -> str:
        return Name.of(super().upper(), self.probe)

    def startswith(self, *arguments: Any) -> bool:
        return self.probe.tested(super().startswith(*arguments))

    def endswith(self, *arguments: Any) -> bool:
        return self.probe.tested(super().endswith(*arguments))

    def __contains__(self, part: Any) -> bool:
        return self.probe.tested(super().__contains__(part))


class EncodedValue(bytes):
    probe: Probe

    def decode(self, *_: Any, **__: Any) -> str:
        value = Value()
        value.probe = self.probe
        self.probe.values += 1
        return value


class Value(str):
    """Reports whether it is used or kept."""

    probe: Probe

    def __getattribute__(self, name: str) -> Any:
        if name not in ("probe", "__class__"):
            self.probe.taken = True
        return super().__getattribute__(name)

    def __str__(self) -> str:
        self.probe.taken = True
        return ""

    def __format__(self, _: str) -> str:
        return str(self)

    def __repr__(self) -> str:
        return str(self)

    def __radd__(self, other: str) -> str:
        return other + str(self)

    def __del__(self) -> None:
        self.probe.values -= 1
