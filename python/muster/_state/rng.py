"""The state of random number generators."""

from __future__ import annotations

import importlib
import random
import sys
from typing import Any

import torch


class Defaults:
    """The default generators of Python, NumPy, PyTorch and this rank's GPU."""

    def __init__(self, device: torch.device) -> None:
        self._device = device

    def state_dict(self) -> dict[str, Any]:
        state = {"python": random.getstate(), "torch": torch.get_rng_state()}
        numpy = sys.modules.get("numpy.random")
        if numpy:
            state["numpy"] = numpy.get_state(legacy=False)
        if self._device.type == "cuda":
            state["cuda"] = torch.cuda.get_rng_state(self._device)
        return state

    def load_state_dict(self, state: dict[str, Any]) -> None:
        random.setstate(state["python"])
        torch.set_rng_state(state["torch"])
        if "numpy" in state:
            importlib.import_module("numpy.random").set_state(state["numpy"])
        if "cuda" in state and self._device.type == "cuda":
            torch.cuda.set_rng_state(state["cuda"], self._device)


def is_generator(value: Any) -> bool:
    numpy = sys.modules.get("numpy.random")
    return isinstance(value, (torch.Generator, random.Random, *((numpy.Generator, numpy.RandomState) if numpy else ())))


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
