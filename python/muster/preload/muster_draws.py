"""Detects imports that keep a value which each process has for itself: random numbers, the process id, the time."""

from __future__ import annotations

import _frozen_importlib
import os
import sys

import muster_kept
import muster_repairs
from muster_libraries import CORE, FORK_AWARE, framework, known, package, standard

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

RANDOM = "draws random numbers"
PROCESS = "reads the process id"
CLOCK = "reads the clock"
GENERATOR = "uses a global random generator"
# An import may do these unless the script has done or configured the same before it.
PRINTS, LOGS, WARNS = "prints", "logs", "warns"

# Functions written in C, by qualified name
NATIVE = {
    **dict.fromkeys(("urandom", "getrandom", "RAND_bytes", "generate_time_safe", "Generator.seed"), RANDOM),
    **dict.fromkeys(("getpid", "getppid", "getpgrp", "get_native_id"), PROCESS),
    **dict.fromkeys(("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "clock_gettime"), CLOCK),
    **dict.fromkeys(("datetime.now", "datetime.utcnow", "datetime.today", "date.today", "strftime", "ctime"), CLOCK),
    **dict.fromkeys(("localtime", "gmtime", "clock_gettime_ns"), CLOCK),
}
NOISES = {"print": PRINTS, "warn": WARNS, "isEnabledFor": LOGS, "hasHandlers": LOGS, "setLevel": LOGS, "basicConfig": LOGS}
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
    """Profiles the code that unknown libraries run at import. Known ones, frameworks and what these import run at full speed. Of
    the latter two, only the use of generators counts, and random bytes that they keep.

    Python sets `_initializing` on a module's spec before and after it runs the module. A property in its place reports both
    moments without adding a frame to the stack, which would misdirect the `stacklevel` of warnings.

    found: called with the modules that are being imported, innermost first, and what the innermost does
    repairable: called with a module and what it does, if a rank can make up for that
    """

    def __init__(self, found: Callable[[list[str], str], None], repairable: Callable[[str, str], None]) -> None:
        self.disturbed: dict[str, str] = {}  # what the script has done so far of PRINTS, LOGS and WARNS, and where
        self.seeded = False  # whether the script may have seeded a global generator, whose sequence a draw would shift
        self._found, self._repairable = found, repairable
        self._running: list[str] = []
        self._states: list[object] | None = None
        self._unseeded_generators: dict[int, Any] = {}  # those that frameworks have made, by id
        self._fresh: list[tuple[Any, object]] = []  # the newest of them, with their states
        self._draws: dict[str, list[bytes]] = {}  # the random bytes that they have taken, by module
        self._seed: Any = None  # the original `random.Random.seed`

    def during(self, imports: Callable[[], None]) -> None:
        """Observes the imports that the function performs."""

        def read(spec: Any) -> object:
            return spec.__dict__.get("_initializing", False)

        def urandom(size: int) -> bytes:
            drawn = original(size)
            if self._beneath_framework() and not known(self._running[-1]):
                self._draws.setdefault(self._running[-1], []).append(drawn)
            return drawn

        original, os.urandom = os.urandom, urandom  # type: ignore[assignment]
        _frozen_importlib.ModuleSpec._initializing = property(read, self._switch)  # type: ignore[attr-defined]
        try:
            imports()
        finally:
            sys.setprofile(None)
            del _frozen_importlib.ModuleSpec._initializing  # type: ignore[attr-defined]
            if self._seed:
                sys.modules["random"].Random.seed, self._seed = self._seed, None
            for module in list(sys.modules.values()):
                names = getattr(module, "__dict__", {})
                for name in ("urandom", "_urandom"):
                    if names.get(name) is urandom:
                        names[name] = original

    def reseed(self) -> None:
        """Call in a rank: the generators that frameworks have made without a seed become its own."""
        for generator in self._unseeded_generators.values():
            generator.seed()

    def _beneath_framework(self) -> bool:
        return any(framework(name) or package(name) in CORE for name in self._running)

    def _judge(self, importing: list[str]) -> None:
        """Looks at what the innermost module has kept, once its code has run."""
        name = importing[0]
        module, draws = sys.modules.get(name), self._draws.pop(name, [])
        if draws and name in muster_repairs.DRAWING:
            self._repairable(name, RANDOM)
        elif draws and muster_kept.random_numbers(module, draws):
            self._found(importing, RANDOM)
        elif not known(name) and muster_kept.temporary_folder(module):
            self._found(importing, "creates a temporary folder")

    def _watch_seeds(self) -> None:
        def seed(generator: Any, a: object = None, version: int = 2) -> None:
            original(generator, a, version)
            self._unseeded_generators.pop(id(generator), None)
            if a is None and self._beneath_framework() and sys._getframe(2).f_globals.get("__name__") != "tempfile":
                self._unseeded_generators[id(generator)] = generator
                if not known(self._running[-1]):
                    self._fresh.append((generator, generator.getstate()))

        if not self._seed and "random" in sys.modules and "random" not in self._running:
            original = self._seed = sys.modules["random"].Random.seed
            sys.modules["random"].Random.seed = seed

    def _switch(self, spec: Any, begins: bool) -> None:
        sys.setprofile(None)
        spec.__dict__["_initializing"] = begins
        before = self._running[::-1]
        if begins:
            self._running.append(spec.name)
        elif spec.name in self._running:
            self._judge(before)
            self._running.remove(spec.name)
        self._watch_seeds()
        if any(id(generator) in self._unseeded_generators and generator.getstate() != state for generator, state in self._fresh):
            self._found(before, RANDOM)  # a new seed would not change what was drawn
        self._fresh.clear()
        now = self._running[-1] if self._running else ""
        lenient = self._beneath_framework()
        if before and lenient and package(before[0]) == package(now) and not {before[0], now} & muster_repairs.DRAWING.keys():
            return  # comparing the generators for each of these modules would take a second
        if self._states is not None and self._states != generators(before):
            if before[0] in muster_repairs.DRAWING and not self.seeded:
                self._repairable(before[0], GENERATOR)
            else:
                self._found(before, GENERATOR)
        self._states = None
        if now and not known(now) and package(now) not in FORK_AWARE:
            self._states = generators(self._running)
            if not lenient:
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
            elif name == "TextIOWrapper.write" and function.__self__ in (sys.stdout, sys.stderr):
                what = self._noise("print")
            elif name in NOISES:
                what = self._noise(name)
        elif event == "call":
            name = frame.f_code.co_name
            if name in NOISES:
                what = self._noise(name)
            elif name in ("seed", "__next__"):
                what = RANDOM if self._unseeded(frame) else ""
            else:
                return
        else:
            return
        if what and not self._probes(frame):
            self._found(self._running[::-1], what)

    def _noise(self, function: str) -> str:
        """The agent's `Exclusions` recognizes this wording."""
        where = self.disturbed.get(NOISES[function])
        return f"{NOISES[function]} at import, after {where}" if where else ""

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
