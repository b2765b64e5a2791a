"""Runs a training script as one rank and measures its steps: `python -m muster.measure.script FILE SECONDS
SCRIPT ARGUMENTS` writes what it found into FILE, as JSON, and ends the script there. A step ends when an
optimizer of PyTorch has made one."""

from __future__ import annotations

import contextlib
import json
import os
import random
import resource
import runpy
import socket
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

import torch

from .._patching import LASTING
from .shape import transformer

WARM = 2  # steps that first allocate and compile
FEWEST = 3
MOST = 200


def median(values: list[float]) -> float:
    return sorted(values)[len(values) // 2]


def between(times: list[float]) -> list[float]:
    """What each step took, without the first ones."""
    return [b - a for a, b in zip(times[WARM - 1 :], times[WARM:])]


def first_tensor(inputs: Iterable[Any]) -> torch.Tensor | None:
    return next((value for value in inputs if torch.is_tensor(value) and value.dim() > 0), None)


class Calls:
    """What the first steps call the model with. Hooks cost time, so they go before steps are timed."""

    def __init__(self) -> None:
        module = torch.nn.modules.module
        self._hooks = [
            module.register_module_forward_pre_hook(self._entered),
            module.register_module_forward_hook(self._left),
        ]
        self._depth = 0
        self._batch = 0  # of the call that is being made
        self.model: torch.nn.Module | None = None
        self.samples = 0  # since the last step
        self.length = 0  # of a sequence of words; 0: there are none
        self.parts = 0  # of the model that were called since the last step: each starts some kernels

    def _entered(self, module: torch.nn.Module, inputs: tuple[Any, ...]) -> None:
        self._depth += 1
        self.parts += next(module.children(), None) is None
        tensor = first_tensor(inputs)
        if self._depth == 1:
            trains = torch.is_grad_enabled() and any(p.requires_grad for p in module.parameters())
            self._batch = 0 if tensor is None or not trains else len(tensor)
            self.model = module if trains else self.model
        if isinstance(module, torch.nn.Embedding) and tensor is not None and tensor.dim() == 2:
            self._batch = self._batch or len(tensor)  # a model may be called by names alone
            self.length = max(self.length, tensor.shape[1])

    def _left(self, _module: torch.nn.Module, _inputs: object, _output: object) -> None:
        self._depth -= 1
        if self._depth == 0:
            self.samples += self._batch

    def end(self) -> None:
        for hook in self._hooks:
            hook.remove()


class Watch:
    """Times the steps of the optimizer that updates first. Other optimizers belong to the same steps."""

    def __init__(self, file: str, seconds: float) -> None:
        self._file = file
        self._seconds = seconds
        self._calls = Calls()
        self._main: torch.optim.Optimizer | None = None
        self._samples = self._parts = 0
        self._ends: list[float] = []
        self._updates: list[float] = []
        self._worked: list[float] = []  # processor time at the same moments

    def update(self, optimizer: torch.optim.Optimizer, work: Callable[[], Any]) -> Any:
        """Makes a step of the script's."""
        if self._main is None:
            self._main = optimizer
        if optimizer is not self._main:
            return work()
        self._wait()
        begin = time.perf_counter()
        result = work()
        self._wait()
        self._ends.append(time.perf_counter())
        self._worked.append(time.process_time())
        self._updates.append(self._ends[-1] - begin)
        if len(self._ends) <= WARM:
            self._samples, self._parts = self._calls.samples, self._calls.parts
            self._calls.samples = self._calls.parts = 0
        if len(self._ends) == WARM:
            self._calls.end()
        timed = len(self._ends) - WARM
        enough = timed >= FEWEST and self._ends[-1] - self._ends[WARM - 1] >= self._seconds
        if enough or timed >= MOST:
            self.tell()
            sys.stdout.flush()
            os._exit(0)  # nothing that the script does at its end: it has not trained
        return result

    @staticmethod
    def _wait() -> None:
        if torch.cuda.is_available():
            torch.cuda.synchronize()

    def tell(self) -> None:
        """Writes what is known; nothing after too few steps."""
        steps = between(self._ends)
        if self._main is None or len(steps) < FEWEST:
            return
        model = self._calls.model
        parameters = {id(p): p for group in self._main.param_groups for p in group["params"]}
        gpu = torch.cuda.is_available() and torch.cuda.max_memory_allocated() > 0
        peak = torch.cuda.max_memory_allocated() if gpu else resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
        found = {
            "parameters": sum(p.numel() for p in parameters.values()),
            "samples": self._samples,
            "parts": self._parts,
            "sequence": self._calls.length,
            "steps": len(steps),
            "stepSeconds": median(steps),
            "updateSeconds": median(self._updates[WARM:]),
            "workedSeconds": median(between(self._worked)),
            "peakBytes": peak,
            "threads": torch.get_num_threads(),
            "gpu": gpu,
            "transformer": (transformer(model) if model is not None else {}) or None,
        }
        with open(self._file, "w") as file:
            json.dump(found, file)


def watch_optimizers(watch: Watch) -> None:
    """Each class of them once, when the first of it is made: schedulers want the method as it is."""

    def watched(step: Callable[..., Any], self: Any, *arguments: Any, **named: Any) -> Any:
        return watch.update(self, lambda: step(self, *arguments, **named))

    @LASTING.around(torch.optim.Optimizer, "__init__")
    def make(plain: Callable[..., None], self: Any, *arguments: Any, **named: Any) -> None:
        plain(self, *arguments, **named)
        of = type(self)
        if "_muster_watched" not in of.__dict__:
            of._muster_watched = True
            LASTING.wrap(of, "step", watched)


def free_port() -> int:
    """Below the ephemeral range, as in the Java class FreePort."""
    for port in random.Random().sample(range(10_000, 20_000), 100):
        with contextlib.suppress(OSError), socket.socket() as free:
            free.bind(("", port))
            return port
    raise OSError("found no free TCP port from 10000 to 19999")


def alone() -> None:
    """The environment of a rank that has no others."""
    for name, value in (
        ("RANK", 0),
        ("LOCAL_RANK", 0),
        ("WORLD_SIZE", 1),
        ("LOCAL_WORLD_SIZE", 1),
        ("GROUP_RANK", 0),
        ("MASTER_ADDR", "127.0.0.1"),
        ("MASTER_PORT", free_port()),
    ):
        os.environ[name] = str(value)


def main(words: list[str]) -> None:
    file, seconds, *command = words
    alone()
    watch = Watch(file, float(seconds))
    watch_optimizers(watch)
    sys.argv = command
    sys.path[0] = os.path.dirname(os.path.abspath(command[0]))
    runpy.run_path(command[0], run_name="__main__")
    watch.tell()


if __name__ == "__main__":
    main(sys.argv[1:])
