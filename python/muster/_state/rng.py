"""The state of random number generators."""

from __future__ import annotations

import ctypes
import functools
import importlib
import pickle
import random
import sys
from typing import Any

import torch

from .._tensors.memory import view_at
from . import records
from .records import Call

ORIGIN, GPUS = "origin", "gpus"  # the entries of a record that are no generators. GPUS: how many the rank sees, for an export


class Defaults:
    """The default generators of Python, NumPy, PyTorch and this rank's GPU.

    outer: the script's generators that are treated like them, by name"""

    def __init__(self, device: torch.device, outer: dict[str, Any] | None = None) -> None:
        self._device = device
        self._outer = {f"`{name}` ({kind_of(each)})": Generator(each) for name, each in (outer or {}).items()}
        self.origin: tuple[int, dict[str, bytes]] | None = None  # goes into each record; see shared_generators.py
        self._states: Any = None
        self._pickled = b""

    def state_dict(self) -> dict[str, Any]:
        state = {"python": random.getstate(), "torch": torch.get_rng_state()}
        numpy = sys.modules.get("numpy.random")
        if numpy:
            state["numpy"] = numpy.get_state(legacy=False)
        if self._device.type == "cuda":
            state["cuda"] = torch.cuda.get_rng_state(self._device)
        return {**state, **{name: each.state_dict() for name, each in self._outer.items()}}

    def pickled(self) -> bytes:
        """`state_dict()` and the origin, in a tenth of the time of `records.dumps`, since they are recorded several times in each step."""
        slow, own = slow_defaults(), {"torch": bytes_of(torch.get_rng_state())}
        if self._device.type == "cuda":
            own["cuda"] = bytes_of(torch.cuda.get_rng_state(self._device))
        for name, each in self._outer.items():
            slow[name] = records.dumps(each.state_dict())
        if (slow, own, self.origin) != self._states:
            state = {name: Call(pickle.loads, pickled) for name, pickled in slow.items()}
            state.update({name: Call(records._tensor, raw, "uint8", (len(raw),), False) for name, raw in own.items()})
            gpus = {GPUS: torch.cuda.device_count()} if "cuda" in own else {}
            self._states, self._pickled = (slow, own, self.origin), pickle.dumps({**state, **gpus, ORIGIN: self.origin}, protocol=4)
        return self._pickled

    def load_state_dict(self, state: dict[str, Any]) -> None:
        random.setstate(state["python"])
        torch.set_rng_state(state["torch"])
        if "numpy" in state:
            importlib.import_module("numpy.random").set_state(state["numpy"])
        if "cuda" in state and self._device.type == "cuda":
            torch.cuda.set_rng_state(state["cuda"], self._device)
        for name in self._outer.keys() & state.keys():
            self._outer[name].load_state_dict(state[name])


def bytes_of(state: torch.Tensor) -> bytes:
    """Returns the bytes of the state of one of PyTorch's generators."""
    return ctypes.string_at(state.data_ptr(), state.numel())


_known: dict[str, tuple[Any, bytes]] = {}


def slow_defaults() -> dict[str, bytes]:
    """The pickled states of the default generators of Python and NumPy. Reading one takes long and most steps draw from
    neither, so it is read only if the generator's memory has changed."""
    python: Any = random.getstate.__self__  # type: ignore[attr-defined]
    states = {"python": _pickled("python", (_lasting_memory(python).tobytes(), python.gauss_next), random.getstate)}
    numpy = sys.modules.get("numpy.random")
    if numpy:
        legacy = numpy.get_state.__self__
        bits = getattr(legacy, "_bit_generator", None)
        memory = (_lasting_memory(legacy).tobytes(), _lasting_memory(bits).tobytes()) if type(bits) is numpy.MT19937 else object()
        states["numpy"] = _pickled("numpy", memory, lambda: legacy.get_state(legacy=False))
    return states


def _pickled(name: str, memory: Any, read: Any) -> bytes:
    if name not in _known or _known[name][0] != memory:
        _known[name] = memory, pickle.dumps(read(), protocol=4)
    return _known[name][1]


def memory_of(value: Any) -> bytes:
    """The fields of an object that is implemented in C, without its reference count."""
    return bytes(_memory(value))


def _memory(value: Any) -> memoryview:
    return view_at(id(value) + object.__basicsize__, type(value).__basicsize__ - object.__basicsize__)


_lasting_memory = functools.lru_cache(maxsize=8)(_memory)  # the cache keeps the object alive


def kind_of(generator: Any) -> str:
    """Generators of one kind can load each other's state. An edited script may give a name to one of another kind."""
    kind = type(getattr(generator, "bit_generator", generator)).__name__
    return f"{generator.device.type} {kind}" if isinstance(generator, torch.Generator) else kind


def is_generator(value: Any) -> bool:
    numpy = sys.modules.get("numpy.random")
    return issubclass(type(value), (torch.Generator, random.Random, *((numpy.Generator, numpy.RandomState) if numpy else ())))


class Generator:
    """Gives `state_dict` to a generator of PyTorch, Python or NumPy."""

    def __init__(self, generator: Any) -> None:
        self._generator = generator

    def state_dict(self) -> Any:
        own = self._generator
        if hasattr(own, "bit_generator"):
            return own.bit_generator.state
        return own.getstate() if isinstance(own, random.Random) else own.get_state()

    def load_state_dict(self, state: Any) -> None:
        own = self._generator
        if hasattr(own, "bit_generator"):
            own.bit_generator.state = state
        elif isinstance(own, random.Random):
            own.setstate(state)
        else:
            own.set_state(state)
