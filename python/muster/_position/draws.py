"""The random number generators that a data loader may draw from."""

from __future__ import annotations

import contextlib
import pickle
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch

from .._state.rng import bytes_of, is_generator, slow_defaults

LINKS = ("batch_sampler", "sampler", "dataset", "collate_fn")  # attributes that lead to the other parts of a loader
DEPTH_MAX = 4


def parts_of(loader: Any, path: str = "", depth: int = 0) -> Iterator[tuple[str, dict[str, Any]]]:
    """The attributes of a loader, and those of its samplers, datasets and collator, each under its path."""
    attributes = getattr(loader, "__dict__", {})
    yield path, attributes
    for link in LINKS if depth < DEPTH_MAX else ():
        if attributes.get(link) is not None:
            yield from parts_of(attributes[link], f"{path}{link}.", depth + 1)


class Draws:
    """The default generators on the CPU, and a loader's own. States are values that compare quickly, by name."""

    def __init__(self, loader: Any) -> None:
        numpy = sys.modules.get("numpy.random")
        defaults = {"python": random, "torch": torch.default_generator, **({"numpy": numpy.get_state.__self__} if numpy else {})}
        self._own: dict[str, Any] = {}
        for path, attributes in parts_of(loader):
            for name, value in attributes.items():
                if is_generator(value) and not any(value is known for known in (*defaults.values(), *self._own.values())):
                    self._own[f".{path}{name}"] = value
        self._all = {**defaults, **self._own}

    def generators(self) -> list[Any]:
        return list(self._all.values())

    def take(self) -> dict[str, Any]:
        return {**slow_defaults(), "torch": state_of(torch.default_generator), **self.take_own()}

    def take_own(self) -> dict[str, Any]:
        return {name: state_of(generator) for name, generator in self._own.items()}

    def changed(self, before: dict[str, Any]) -> dict[str, Any]:
        """Returns the states in `before` whose generators have drawn since."""
        return {name: before[name] for name, state in self.take().items() if state != before.get(name, state)}

    def load(self, states: dict[str, Any]) -> None:
        for name in states.keys() & self._all.keys():
            set_state(self._all[name], states[name])

    @contextlib.contextmanager
    def replaying(self, pickled: bytes) -> Iterator[None]:
        """Within it the generators draw what they drew from these states. Afterwards nothing seems to have been drawn."""
        now = self.take()
        self.load(pickle.loads(pickled))
        try:
            yield
        finally:
            self.load(now)


def state_of(generator: Any) -> bytes:
    if isinstance(generator, torch.Generator):
        return bytes_of(generator.get_state())
    if hasattr(generator, "getstate"):
        return pickle.dumps(generator.getstate())
    return pickle.dumps(generator.bit_generator.state if hasattr(generator, "bit_generator") else generator.get_state(legacy=False))


def set_state(generator: Any, state: bytes) -> None:
    if isinstance(generator, torch.Generator):
        generator.set_state(torch.frombuffer(bytearray(state), dtype=torch.uint8))
    elif hasattr(generator, "setstate"):
        generator.setstate(pickle.loads(state))
    elif hasattr(generator, "bit_generator"):
        generator.bit_generator.state = pickle.loads(state)
    else:
        generator.set_state(pickle.loads(state))
