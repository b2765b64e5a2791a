"""Passes the seeds that the generators of Python, NumPy and PyTorch get from a stream's code through a `SeedLog`."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import multiprocessing.process
import numbers
import random
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

import torch

from .._patching import LASTING, Patches
from ..preload.muster_libraries import INSTALLED, package, standard
from .seeds import SeedLog

# The frames of these modules are between the code that asks for a seed and the hook.
BETWEEN = ("random", "numpy.", "torch.random", "torch._", "muster._patching", __name__)
LOADERS = ("torch", "torchdata")  # the packages whose processes are loader workers
SYSTEM_DRAWS = ("shuffle", "sample", "choice", "choices", "randrange", "random")


class _Thread(threading.local):
    log: SeedLog | None = None  # while this thread reads a stream; a forked worker inherits the log


thread = _Thread()
_is_hooked = _lasts = False


def prepare() -> None:
    """NumPy imports its generators when a script first uses them, which would be too late for the hooks."""
    if "numpy" in sys.modules:
        importlib.import_module("numpy.random")


@contextlib.contextmanager
def opening(log: SeedLog) -> Iterator[None]:
    """Encloses the beginning of a pass, in this thread and in the loader workers that it starts."""
    global _is_hooked
    outer, thread.log, was_hooked = thread.log, log, _is_hooked
    try:
        with Patches() as patches:
            if not was_hooked:
                _is_hooked = True
                _hook_all(patches)
                patches.wrap(multiprocessing.process.BaseProcess, "__init__", _hand_over)
            yield
    finally:
        thread.log, _is_hooked = outer, was_hooked


def keep_hooks() -> None:
    """A stream that has taken seeds may take more, as for each shard. Other scripts keep no hook."""
    global _lasts
    if not (_lasts or _is_hooked):
        _lasts = True
        _hook(LASTING)


def _hand_over(plain: Callable[..., None], process: Any, *arguments: Any, **named: Any) -> None:
    """Since Python 3.14, a loader's worker is not forked by default. The log travels in the worker's pickled `Process` object."""
    plain(process, *arguments, **named)
    if thread.log and package(str(getattr(named.get("target"), "__module__", ""))) in LOADERS:
        process.muster_seeds = _Handover(thread.log)


class _Handover:
    def __init__(self, log: SeedLog) -> None:
        self._log = log

    def __reduce__(self) -> tuple[Any, ...]:
        return _enter_worker, (self._log,)


def _enter_worker(log: SeedLog) -> None:
    if not _is_hooked:
        thread.log = log
        prepare()
        _hook_all(LASTING)


def _hook_all(patches: Patches) -> None:
    if not _lasts:
        _hook(patches)
    numpy: Any = sys.modules.get("numpy.random")
    if numpy:
        patches.set(numpy, "RandomState", _stand_in(numpy.mtrand.RandomState))


def _hook(patches: Patches) -> None:
    patches.wrap(random.Random, "seed", lambda plain, self, a=None, version=2: plain(self, _seed(a), version))
    patches.wrap(random, "seed", lambda plain, a=None, version=2: plain(_seed(a), version))
    for name in SYSTEM_DRAWS:
        patches.wrap(random.SystemRandom, name, functools.partial(_system_draw, name))
    patches.wrap(torch.Generator, "seed", _torch_seed)
    patches.wrap(torch.Generator, "manual_seed", lambda plain, self, seed: plain(self, _seed(seed) if self.device.type == "cpu" else seed))
    numpy: Any = sys.modules.get("numpy.random")
    if numpy:
        patches.wrap(numpy.bit_generator, "randbits", lambda plain, bits: _seed(None) or plain(bits))  # for every generator without a seed
        for name in ("default_rng", "seed"):
            patches.wrap(numpy, name, lambda plain, seed=None: plain(_given(seed)))


def _torch_seed(plain: Callable[[Any], int], generator: torch.Generator) -> int:
    seed = _seed(None)
    if seed is None:
        return plain(generator)
    with _unrecorded():
        return int(generator.manual_seed(seed).initial_seed())


def _system_draw(name: str, plain: Callable[..., Any], generator: Any, *arguments: Any, **named: Any) -> Any:
    """A draw from the characters of a string makes a password or a name, and no order."""
    seed = None if arguments and isinstance(arguments[0], (str, bytes)) else _seed(None)
    with _unrecorded():
        return plain(generator, *arguments, **named) if seed is None else getattr(random.Random(seed), name)(*arguments, **named)


@contextlib.contextmanager
def _unrecorded() -> Iterator[None]:
    log, thread.log = thread.log, None
    try:
        yield
    finally:
        thread.log = log


@functools.lru_cache(maxsize=None)
def _stand_in(real: Any) -> type:
    """The constructor of `RandomState` is compiled, so a class that makes real instances takes its name."""

    class Maker(type):
        def __call__(cls, *arguments: Any, **named: Any) -> Any:
            if cls is not stand_in:
                return super().__call__(*arguments, **named)
            return real(*map(_given, arguments), **{name: _given(each) for name, each in named.items()})

        def __instancecheck__(cls, value: Any) -> bool:
            return issubclass(type(value), cls)

        def __subclasscheck__(cls, kind: type) -> bool:
            return issubclass(kind, real) if cls is stand_in else super().__subclasscheck__(kind)

    stand_in = Maker(real.__name__, (real,), {})
    return stand_in


def _given(seed: Any) -> Any:
    return None if seed is None else _seed(seed)


def _seed(given: Any) -> Any:
    """Returns the seed to use; None if the system is to choose the seed."""
    log = thread.log
    plain = int(given) if isinstance(given, numbers.Integral) else given
    function = _asking() if log and (plain is None or type(plain) in (int, float, str, bytes)) else None
    return log.take(function, plain) if log and function else given


def _asking() -> str | None:
    """The function that asks for a seed, if it is the script's own or belongs to a library that is iterating. Other libraries
    make request ids or names of temporary files, which must not repeat."""
    frame: Any = inspect.currentframe()
    while frame and (_module(frame) == BETWEEN[0] or _module(frame).startswith(BETWEEN[1:])):
        frame = frame.f_back
    module = _module(frame) if frame else "muster"
    if standard(module) or package(module) == "muster":
        return None
    function = f"{module}.{frame.f_code.co_name}"
    if not any(folder in frame.f_code.co_filename for folder in INSTALLED):
        return function
    while frame and not (package(_module(frame)) == package(module) and _iterates(frame.f_code)):
        frame = frame.f_back
    return function if frame else None


def _module(frame: Any) -> str:
    return str(frame.f_globals.get("__name__"))


def _iterates(code: Any) -> bool:
    return bool(code.co_flags & inspect.CO_GENERATOR) or code.co_name in ("__iter__", "__next__")
