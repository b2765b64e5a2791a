"""Imports what ranks will import, and finds out what of it cannot be shared by a fork."""

from __future__ import annotations

import gc
import os
import sys

import muster_binaries
import muster_nvml
import muster_repairs
import muster_variables
from muster_draws import Draws
from muster_iteration import Probe
from muster_libraries import INSTALLED, known, modules_in, package
from muster_patches import ReadWatch
from muster_schedule import Schedule
from muster_source import Source
from muster_traces import Traces

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from typing import Any

NVML_CHECK = "PYTORCH_NVML_BASED_CUDA_CHECK"
LEFT_TO_PYTHON = ("sitecustomize", "usercustomize")  # each rank has them at its start


class Loading:
    """One attempt: whatever turns out not to be shareable is in `unsafe` then, with its reason, and the next
    parent begins without it.

    folder: of this package
    own: folder where Python looks first for what the script imports; its modules are not shared, since
        people edit them
    excluded: modules that are known not to be shareable; after `~`, those that only print or log, which a framework may import
    watched: environment variables that the agent sets for each rank
    changes: lines of `muster_learning` on what an earlier start has changed between its imports
    """

    def __init__(self, folder: str, own: str, excluded: Iterable[str], watched: Iterable[str], changes: list[str]) -> None:
        self._folder = folder
        self._own = own
        self._inserted = [line.partition(" ")[2] for line in changes if line.startswith("path ")]
        self._writes = [line.split(" ")[1:] for line in changes if line.startswith("variable ") and line.count(" ") == 3]
        self.nested = [line.split(" ")[1:] for line in changes if line.startswith("nested ") and line.count(" ") == 2]
        self._ours = modules_in(own).union(*map(self._shadowing, self._inserted))
        self._homes = tuple(home.rstrip(os.sep) + os.sep for home in (own, os.getcwd()))
        self._excluded = set(excluded)
        self._noisy = {name[1:] for name in self._excluded if name.startswith("~")}
        self._watched = set(watched)
        self._varying = dict.fromkeys(self._watched, "")  # with the code that sets each
        self.used: set[str] = set()  # environment variables that the script has used so far
        self.assigned: dict[str, str | None] = {}  # their values before `assign`
        self._filters: list[object] = []
        self._handler: object = None  # stands in for the one that the script gives the root logger
        self._set: set[str] = set()  # environment variables that the script or a library sets
        self._probes: list[tuple[Probe, list[str], str]] = []  # with the modules that were being imported, and what a use means
        self._repaired: dict[str, str] = {}  # modules that are shared only if a rank can undo what they have done
        self._refusals = 0
        self._patched_reads = ReadWatch()
        self.draws = Draws(self._blame_all, self._repaired.__setitem__)
        self.on_unsafe: Callable[[], None] = lambda: None  # called for the first module that cannot be shared
        self._binaries = muster_binaries.mapped()
        self.written: set[str] = set()  # environment variables that imports have changed
        self.skipped: dict[str, str] = {}
        self._first = set(sys.modules)  # whatever else is hidden or changed, each interpreter begins with these
        self._traces = Traces()
        self.unsafe: dict[str, str] = {}
        self._stamps: dict[str, tuple[int, int]] = {}
        self._folders: dict[str, int] = {}

    # The import system asks this first.
    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> None:
        del target
        if name in self._excluded:
            if sys._getframe(2).f_globals.get("__name__") == "importlib.util":
                return  # a library only asks whether it is installed
            self._refusals += 1
            self._blame(f"imports {name}")
        elif path is None and name not in LEFT_TO_PYTHON and (name in self._ours or self._edited(name)):
            self._blame(f"imports {name}, which is no installed module")
        else:
            return
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)

    def _shadowing(self, folder: str) -> set[str]:
        """OpenCV puts its own folder first while it loads. Its package `typing` is not meant to replace the standard one."""
        is_library = self._is_installed(folder) and os.path.exists(os.path.join(folder, "__init__.py"))
        return modules_in(folder) - modules_in(os.path.dirname(os.__file__)) if is_library else modules_in(folder)

    def _edited(self, name: str) -> bool:
        """Whether people may change it between two starts: it lies where they work."""
        for finder in sys.meta_path:
            spec = None if finder is self or not hasattr(finder, "find_spec") else finder.find_spec(name, None)
            if spec:
                places = [spec.origin, *(spec.submodule_search_locations or [])]
                return any(place and place.startswith(self._homes) and not any(mark in place for mark in INSTALLED) for place in places)
        return False

    def _blame(self, reason: str) -> None:
        self._blame_all(muster_variables.importing(self._folder), reason)

    def _blame_all(self, names: list[str], reason: str) -> None:
        if names and not self.unsafe:
            self.on_unsafe()
        for name in names:
            self.unsafe.setdefault(name, reason)

    def _read(self, variable: str) -> None:
        if variable in self._varying:
            importing = muster_variables.importing(self._folder)
            if importing and variable not in self._set and muster_repairs.reads_again(importing[0], variable):
                self._repaired[importing[0]] = self._reads(variable)
            else:
                self._blame_all(importing, self._reads(variable))

    def _iterate(self) -> list[Probe]:
        importing = muster_variables.importing(self._folder)
        probes = [Probe.of(variable) for variable in self._varying if variable] if importing else []
        self._probes += [(probe, importing, self._reads(probe.variable)) for probe in probes]
        return probes

    def _reads(self, variable: str) -> str:
        return f"reads {variable}" + (self._varying[variable] and f", which {self._varying[variable]}")

    def _write(self, variable: str) -> None:
        importing = muster_variables.importing(self._folder)
        if importing:
            self.written.add(variable)
            self._set.add(variable)
            if variable in self.used and not known(importing[0]):  # a rank would see the two in the wrong order
                self._blame(f"sets {variable}, which the script has used before")

    def assign(self, variable: str, value: str | None) -> None:
        """Sets a variable for the following imports. A rank starts without it, and sets it when its script does."""
        self._set.add(variable)
        self.assigned.setdefault(variable, os.environ.get(variable))
        muster_variables.assign(variable, value)

    def vary(self, variable: str, setter: str) -> None:
        """Modules that read this variable from now on cannot be shared."""
        self._set.add(variable)
        self._varying.setdefault(variable, setter)

    def filter_warnings(self, function: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> None:
        """Adds a filter of the script for the following imports."""
        warnings = __import__("warnings")
        before = list(warnings.filters)
        try:
            getattr(warnings, function)(*arguments, **named)
        except Exception:  # noqa: BLE001  # each rank reports it
            return
        self._filters += [entry for entry in warnings.filters if entry not in before]

    def watch_patch(self, target: str, where: str) -> bool:
        """Libraries that use this attribute of a module from now on cannot be shared. Returns False if uses cannot be observed."""

        def read() -> None:
            importing = muster_variables.importing(self._folder)
            if importing and not known(importing[0]):
                self._blame_all(importing, f"uses {target}, which {where} replaces")

        return self._patched_reads.watch(target, read)

    def handle_logs(self) -> None:
        """Gives the root logger a handler for the following imports, as the script does. Lightning adds its own if there is none."""
        logging = __import__("logging")
        if not logging.root.handlers:
            self._handler = logging.lastResort
            logging.root.addHandler(self._handler)

    def undo_script(self) -> None:
        """Call in the rank, not before the fork: LLVM's OpenMP runtime reads the environment again during a fork."""
        for variable, value in self.assigned.items():
            muster_variables.assign(variable, value)
        self._patched_reads.undo()
        if self._handler:
            sys.modules["logging"].root.removeHandler(self._handler)
        if self._filters:
            warnings = sys.modules["warnings"]
            warnings.filters[:] = [entry for entry in warnings.filters if entry not in self._filters]
            warnings._filters_mutated()

    def load(self, program: str, names: list[str]) -> BaseException | None:
        """Imports those of the modules that the program allows, after the `sitecustomize` of the user or the system.

        Returns what that one raised, also when there is none."""
        problems = []

        def first() -> None:
            try:
                import sitecustomize  # noqa: F401
            except BaseException as raised:  # noqa: BLE001
                problems.append(raised)
            self.look_at("sitecustomize")
            edited = [folder for folder in sys.path if (folder + os.sep).startswith(self._homes) and not self._is_installed(folder)]
            inserted = [folder for folder in self._inserted if not self._is_installed(folder)]
            source = Source(program, [*inserted, self._own, *edited], self._watched)
            self._stamps = {file: self._stamp(file) for file in source.files}
            self._schedule = Schedule(self, source, names, self._writes)
            self.draws.during(self._schedule.run)

        self._observe(first)
        return problems[0] if problems else None

    def load_more(self, names: list[str]) -> bool:
        """Imports what ranks have imported since `load`; returns False if that takes a new parent."""
        if not self._schedule.extend(names):
            return False
        self._observe(lambda: self.draws.during(self._schedule.load_late))
        return True

    def _observe(self, imports: Callable[[], None]) -> None:
        before = os.environ.get(NVML_CHECK)
        os.environ[NVML_CHECK] = "1"  # the other check makes a context, which no fork survives
        muster_variables.watch(self._read, self._write, self._iterate)
        sys.meta_path.insert(0, self)  # type: ignore[arg-type]
        gc.disable()  # it would take a fifth of the time, and find little
        muster_nvml.reopen()
        try:
            imports()
        finally:
            muster_nvml.close()
            gc.enable()
            sys.meta_path.remove(self)  # type: ignore[arg-type]
            muster_variables.unwatch()
            if NVML_CHECK not in self.written and NVML_CHECK not in self.assigned:
                muster_variables.assign(NVML_CHECK, before)
        self.skipped = {name: reason for name, reason in self._schedule.skipped.items() if name not in sys.modules}
        self._remember()

    def _left_out(self, name: str) -> bool:
        parts = name.split(".")
        if name in LEFT_TO_PYTHON or parts[0] in self._ours:
            return True
        packages = {".".join(parts[:n]) for n in range(1, len(parts) + 1)}
        return bool(packages & self._excluded or packages & self._noisy)

    @staticmethod
    def _is_installed(folder: str) -> bool:
        return any(mark in folder + os.sep for mark in INSTALLED)

    def installed(self, name: str) -> bool:
        """Whether it is a library that exists and that no earlier parent has excluded."""
        top = package(name)
        exists = any(finder.find_spec(top, None) for finder in sys.meta_path if finder is not self and hasattr(finder, "find_spec"))
        return exists and not self._left_out(name) and not self._edited(top)

    def share(self, name: str, names: tuple[str, ...]) -> bool:
        """Performs `from name import names`; returns False if that is left to the ranks."""
        if self._left_out(name) or any(f"{name}.{part}" in self._excluded for part in names):
            return False
        if package(name) not in sys.modules and self._edited(package(name)):
            return False
        count, refusals = len(sys.modules), self._refusals
        first = name if package(name) in sys.modules else package(name)
        try:
            __import__(name, fromlist=names)
        except BaseException:  # noqa: BLE001, S110  # as it failed in the start that this was learnt from
            pass
        if len(sys.modules) != count or name not in sys.modules:
            self.look_at(first)
            self._look_at_binaries(first)
        return self._refusals == refusals

    def _look_at_binaries(self, name: str) -> None:
        """Native code reads the environment unobserved, so a variable counts as read if a new binary contains its name."""
        before, self._binaries = self._binaries, muster_binaries.mapped()
        variables = [variable for variable in self._varying if variable not in self._watched]
        variable = muster_binaries.named_in(self._binaries - before, variables)
        if variable:
            self._blame_all([name], self._reads(variable))

    def look_at(self, name: str) -> None:
        """What it has left that a forked process would not have, or would share with others."""
        trace = self._traces.new()
        if trace:
            self._blame_all([name], trace)
        if not all(probe.harmless() for probe, _, _ in self._probes):
            gc.collect()
        for probe, importing, reason in self._probes:
            if not probe.harmless():
                self._blame_all(importing, reason if probe.taken else "reads all variables")
        self._probes.clear()
        for module, reason in self._repaired.items():
            if not muster_repairs.known_version(module):
                self._blame_all([module], reason)
        self._repaired.clear()

    def _remember(self) -> None:
        for module in list(sys.modules.values()):
            file = getattr(module, "__dict__", {}).get("__file__")
            if isinstance(file, str):
                self._stamps[file] = self._stamp(file)
        self._folders = {folder: self._changed(folder) for folder in {*self._inserted, self._own, *sys.path}}

    @staticmethod
    def _stamp(file: str) -> tuple[int, int]:
        try:
            status = os.stat(file)
            return status.st_mtime_ns, status.st_size
        except OSError:
            return 0, 0

    @staticmethod
    def _changed(folder: str) -> int:
        try:
            return os.stat(folder or ".").st_mtime_ns
        except OSError:
            return 0

    def outdated(self) -> str:
        """A file because of which a new interpreter would have other modules than this one; empty: none."""
        for file, stamp in self._stamps.items():
            if self._stamp(file) != stamp:
                return file
        for folder, changed in self._folders.items():
            if self._changed(folder) != changed:
                hidden = self._hidden_by(folder)
                if hidden:
                    return os.path.join(folder, hidden)
                self._folders[folder] = self._changed(folder)
        return ""

    def _hidden_by(self, folder: str) -> str:
        """A loaded module in whose place a new one there would be imported."""
        before = [*self._inserted, self._own, *sys.path]
        later = before[before.index(folder) + 1 :]
        for name in modules_in(folder) - self._first:
            file = getattr(sys.modules.get(name), "__file__", None)
            if file and any(other and file.startswith(other + os.sep) for other in later) and not file.startswith(folder + os.sep):
                return name
        return ""
