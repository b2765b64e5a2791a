"""The random number generators that a data loader may draw from."""

from __future__ import annotations

import collections
import contextlib
import pickle
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import Dataset, get_worker_info

from .._objects.nodes import attributes_of
from .._objects.outer_generators import has_state
from .._objects.ownership import PLAIN, Owner, owner_of
from .._objects.walker import CODE
from .._state.rng import bytes_of, slow_defaults

LINKS = ("batch_sampler", "sampler", "dataset", "collate_fn")  # attributes that lead to the other parts of a loader
DEPTH_MAX = 4
TRANSFORMS_MAX, LISTED_MAX = 1024, 64  # objects that are searched for generators, and entries of a container among them


def parts_of(loader: Any, path: str = "", depth: int = 0) -> Iterator[tuple[str, dict[str, Any]]]:
    """The attributes of a loader, and those of its samplers, datasets and collator, each under its path."""
    attributes = getattr(loader, "__dict__", {})
    yield path, attributes
    for link in LINKS if depth < DEPTH_MAX else ():
        if attributes.get(link) is not None:
            yield from parts_of(attributes[link], f"{path}{link}.", depth + 1)


def _generators_of(loader: Any) -> Iterator[tuple[str, Any]]:
    """The generators that the parts of a loader hold, and then those of its transforms, however deeply the transforms are composed."""
    waiting = collections.deque((f"{path}{name}", each) for path, attributes in parts_of(loader) for name, each in attributes.items())
    seen: set[int] = set()
    while waiting and len(seen) < TRANSFORMS_MAX:
        path, value = waiting.popleft()
        if type(value) in PLAIN or id(value) in seen:
            continue
        seen.add(id(value))
        if has_state(value):
            yield path, value
        elif type(value) in (list, tuple, dict, collections.OrderedDict) and len(value) <= LISTED_MAX:
            waiting += [(f"{path}[{at}]", each) for at, each in enumerate(value.values() if isinstance(value, dict) else value)]
        elif _is_transform(value):
            waiting += [(f"{path}.{name}", each) for name, each in (attributes_of(value) or {}).items()]


def _is_transform(value: Any) -> bool:
    """Outside a worker, another object may lead to generators from which the steps draw."""
    kind = type(value)
    if issubclass(kind, torch.nn.Module):
        return next(value.parameters(), None) is None
    is_object = owner_of(kind) is Owner.SCRIPT and not issubclass(kind, CODE)
    return issubclass(kind, Dataset) or (is_object and (callable(value) or get_worker_info() is not None))


class Draws:
    """The default generators on the CPU, and a loader's own. States are values that compare quickly, by name.

    counters: the script's `ReadCounters`, which are restored with the rank's other state, as the default generators are"""

    def __init__(self, loader: Any, counters: Any = None) -> None:
        numpy = sys.modules.get("numpy.random")
        defaults = {"python": random, "torch": torch.default_generator, **({"numpy": numpy.get_state.__self__} if numpy else {})}
        self._own: dict[str, Any] = {}
        for path, value in _generators_of(loader):
            if not any(value is known for known in defaults.values()):
                self._own[f".{path}"] = value
        self._counters = counters
        self._all = {**defaults, **self._own, **({} if counters is None else {"counters": counters})}

    def generators(self) -> list[Any]:
        return list(self._all.values())

    def take(self) -> dict[str, Any]:
        counters = {"counters": state_of(self._counters)} if self._counters else {}
        return {**slow_defaults(), "torch": state_of(torch.default_generator), **self.take_own(), **counters}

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
        """Within the block the generators draw from these states. Afterwards they return to their former states."""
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
