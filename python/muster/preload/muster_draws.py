"""Detects imports that keep a value which each process has for itself: random numbers, the process id, the time."""

from __future__ import annotations

import _frozen_importlib
import sys

from muster_libraries import FORK_AWARE, known, package, standard

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

RANDOM = "draws random numbers"
PROCESS = "reads the process id"
CLOCK = "reads the clock"
GENERATOR = "uses a global random generator"

# Functions written in C, by qualified name
NATIVE = {
    **dict.fromkeys(("urandom", "getrandom", "RAND_bytes", "generate_time_safe", "Generator.seed"), RANDOM),
    **dict.fromkeys(("getpid", "getppid", "getpgrp", "get_native_id"), PROCESS),
    **dict.fromkeys(("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "clock_gettime"), CLOCK),
    **dict.fromkeys(("datetime.now", "datetime.utcnow", "datetime.today", "date.today", "strftime", "ctime"), CLOCK),
    **dict.fromkeys(("localtime", "gmtime", "clock_gettime_ns"), CLOCK),
}
READS = ("BufferedReader.read", "FileIO.read")
DEVICES = ("/dev/urandom", "/dev/random")
# Modules of the standard library that hand a process id or a time to their caller
REVEALING = ("uuid", "multiprocessing.process")


def generators(loading: list[str]) -> list[object]:
    """The states of the global generators. PyTorch crashes if it is asked for its state while it is loading."""
    modules = ("random", "sympy.core.random", "numpy.random.mtrand", "torch")
    random, sympy, numpy, torch = ({} if name in loading else getattr(sys.modules.get(name), "__dict__", {}) for name in modules)
    return [
        "getstate" in random and random["getstate"](),
        "rng" in sympy and sympy["rng"].getstate(),
        "_rand" in numpy and [part.tobytes() if hasattr(part, "tobytes") else part for part in numpy["_rand"].get_state()],
        "default_generator" in torch and torch["default_generator"].get_state().tolist(),
    ]


class Draws:
    """Profiles the code that unknown libraries run at import. Known ones run at full speed.

    Python sets `_initializing` on a module's spec before and after it runs the module. A property in its place reports both
    moments without adding a frame to the stack, which would misdirect the `stacklevel` of warnings.

    found: called with the modules that are being imported, innermost first, and what the innermost does
    """

    def __init__(self, found: Callable[[list[str], str], None]) -> None:
        self._found = found
        self._running: list[str] = []
        self._states: list[object] | None = None

    def begin(self) -> None:
        def read(spec: Any) -> object:
            return spec.__dict__.get("_initializing", False)

        _frozen_importlib.ModuleSpec._initializing = property(read, self._switch)  # type: ignore[attr-defined]

    def end(self) -> None:
        sys.setprofile(None)
        del _frozen_importlib.ModuleSpec._initializing  # type: ignore[attr-defined]

    def _switch(self, spec: Any, begins: bool) -> None:
        sys.setprofile(None)
        spec.__dict__["_initializing"] = begins
        if self._states is not None and self._states != generators(self._running):
            self._found(self._running[::-1], GENERATOR)
        if begins:
            self._running.append(spec.name)
        elif spec.name in self._running:
            self._running.remove(spec.name)
        self._states = None
        if self._running and not known(self._running[-1]) and package(self._running[-1]) not in FORK_AWARE:
            self._states = generators(self._running)
            sys.setprofile(self._profile)

    def _profile(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "c_call":
            name = function.__qualname__
            what = NATIVE.get(name, "")
            if name == "Generator.initial_seed" and function.__self__ is sys.modules["torch"].default_generator:
                what = GENERATOR
            elif name in READS and getattr(function.__self__, "name", "") in DEVICES:
                what = RANDOM
            elif what in (PROCESS, CLOCK):
                caller = str(frame.f_globals.get("__name__"))
                what = "" if known(caller) and caller not in REVEALING or package(caller) in FORK_AWARE else what
        elif event == "call" and frame.f_code.co_name in ("seed", "__next__"):
            what = RANDOM if self._unseeded(frame) else ""
        else:
            return
        if what and not self._probes(frame):
            self._found(self._running[::-1], what)

    @staticmethod
    def _unseeded(frame: FrameType) -> bool:
        module = str(frame.f_globals.get("__name__"))
        if not standard(module):
            return False
        return module == "tempfile" or module == "random" and frame.f_locals.get("a", 0) is None

    @staticmethod
    def _probes(frame: FrameType | None) -> bool:
        """Whether this is `tempfile.gettempdir()`, which draws a name only to test a folder."""
        while frame and frame.f_code.co_name != "_get_default_tempdir":
            frame = frame.f_back
        return frame is not None
