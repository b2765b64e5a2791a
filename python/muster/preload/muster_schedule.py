"""Decides which imports a parent may perform ahead of the script, and with which environment."""

from __future__ import annotations

import sys

from muster_draws import WARNS
from muster_libraries import framework, known, package, standard
from muster_source import FILTER, HANDLER, IMPORT, MAY_IMPORT, PATCH, ROUTINE, SEED, SET, UNKNOWN, VARY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Protocol

    from muster_draws import Draws
    from muster_source import Source, Step

    class Loading(Protocol):
        """The object that performs the schedule; `muster_loading` describes the members."""

        draws: Draws
        nested: list[list[str]]
        used: set[str]
        written: set[str]

        def installed(self, name: str) -> bool: ...
        def share(self, name: str, names: tuple[str, ...]) -> bool: ...
        def assign(self, variable: str, value: str | None) -> None: ...
        def vary(self, variable: str, setter: str) -> None: ...
        def filter_warnings(self, function: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> None: ...
        def watch_patch(self, target: str, where: str) -> bool: ...
        def handle_logs(self) -> None: ...


HEAVY = ("numpy", "torch")
# The import of these packages asks whether the root logger has a handler.
LIGHTNING = ("lightning", "lightning_fabric", "pytorch_lightning")


class Schedule:
    """Follows the steps of the script.

    Any library is shared while the script has only imported, defined, set environment variables and done routine work. The known
    libraries and the frameworks are also shared after the script's other setup, and so are the parts of them that load on first use.

    modules: the modules that an earlier start has imported, in that order
    writes: the variables that the earlier start has changed, each as writer (`own` or `library`), name, and the module imported last
    """

    def __init__(self, loading: Loading, source: Source, modules: list[str], writes: list[list[str]]) -> None:
        self.skipped: dict[str, str] = {}  # libraries that each rank imports, with the reason
        self._loading, self._source = loading, source
        self._know(modules)
        self._writes = [(self._positions.get(after, -1), writer, name) for writer, name, after in writes]
        self._assigned = {step.name for step in source.steps if step.kind in (SET, VARY)}
        self._setup = ""  # why unknown libraries are no longer shared
        self._foreign = ""  # why no further framework is shared
        self._unknown = ""  # why no library is shared any longer
        self._patched = False  # whether the remaining parts of frameworks are left to the ranks
        self._withheld: dict[str, str] = {}  # frameworks that the ranks import, with the reason
        self._unsure = False  # whether the script may have loaded PyTorch, NumPy or a framework before this process does
        self._tried: set[str] = set()  # late parts of frameworks, some of which fail to import

    def _know(self, modules: list[str]) -> None:
        self._modules = modules
        self._positions = {name: at for at, name in reversed(list(enumerate(modules)))}
        self._packages = {package(name): at for at, name in reversed(list(enumerate(modules)))}

    def run(self) -> None:
        for at, step in enumerate(self._source.steps):
            if step.kind in (IMPORT, MAY_IMPORT):
                self._import(step, at)
            elif step.kind == SET:
                self._set(step)
            elif step.kind == VARY:
                self._loading.vary(step.name, f"{step.where} sets")
            else:
                self._prepare(step)
        self.load_late()

    def extend(self, modules: list[str]) -> bool:
        """Takes a longer list for `load_late`; returns False if `run` has passed over an import that is now known to happen."""
        named = {package(step.name) for step in self._source.steps if step.kind in (IMPORT, MAY_IMPORT) and not known(step.name)}
        if (named | set(HEAVY)).intersection(map(package, modules)).difference(self._packages):
            return False
        self._know(modules)
        return True

    def load_late(self) -> None:
        """Loads the modules that the script imports on first use."""
        self._loading.used = set(self._source.variables)
        self._load_frameworks(len(self._modules))
        self._vary_before(len(self._modules))
        complete = not (self._patched or self._withheld)
        for name in self._modules:
            if known(name) and name not in sys.modules and (complete or not name.startswith("muster.")):  # adapters import frameworks
                self._load_known(name, ())

    def _load_frameworks(self, end: int) -> None:
        for position, name in enumerate([] if self._patched or self._unknown else self._modules[:end]):
            if framework(name) and name not in sys.modules and name not in self._tried and not self._obstacle(package(name)):
                self._tried.add(name)
                self._vary_before(position)
                self._loading.share(name, ())

    def _obstacle(self, top: str) -> str:
        """Why a framework is left to the ranks. A library that imports the framework may prepare for that import, as Unsloth does."""
        for inner, outer in self._loading.nested:
            if inner == top and outer not in sys.modules and top not in sys.modules:
                self._withheld.setdefault(top, f"it is imported by {outer}, which is not preloaded")
        return self._withheld.get(top, "")

    def _prepare(self, step: Step) -> None:
        reason = f"{step.where} runs before the import"
        if step.kind == FILTER:
            self._loading.filter_warnings(step.name, *step.value)
            self._loading.draws.disturbed.setdefault(WARNS, step.where)
        elif step.kind == ROUTINE:
            self._loading.draws.disturbed.setdefault(step.name, step.where)
        elif step.kind == SEED:
            self._loading.draws.seeded = True
        elif step.kind == HANDLER and step.value:
            self._loading.handle_logs()
        elif step.kind == HANDLER:
            self._withheld.update((name, reason) for name in LIGHTNING if name in self._packages and name not in sys.modules)
        elif step.kind == PATCH and "torch" in sys.modules and self._loading.watch_patch(step.name, step.where):
            self._setup = self._setup or reason
        else:
            self._setup = self._setup or reason
            if step.kind in (UNKNOWN, PATCH):
                self._foreign = self._foreign or reason
                self._patched |= step.kind == PATCH
                if "torch" not in sys.modules:
                    self._unknown = self._unknown or reason

    def _set(self, step: Step) -> None:
        after = min((after for after, writer, name in self._writes if (writer, name) == ("own", step.name)), default=-1)
        self._load_heavy(range(after + 1))  # in a way that the source does not show
        self._load_frameworks(after + 1)
        if self._unsure or self._setup and "torch" in sys.modules:
            self._loading.vary(step.name, f"{step.where} sets")
        else:
            self._loading.assign(step.name, step.value)

    def _import(self, step: Step, at: int) -> None:
        name = step.name
        if package(name) not in self._packages:
            if step.kind == IMPORT and not known(name) and name not in sys.modules:
                self._setup = self._setup or f"{step.where} runs before the import"  # another start may import it
            return
        self._vary_before(self._positions.get(name, self._packages[package(name)]))
        self._loading.used = {variable for variable, first in self._source.variables.items() if first <= at}
        if known(name):
            if step.kind == IMPORT:
                self._load_known(name, step.value)
            elif not standard(name) and "torch" not in sys.modules:
                self._unsure = True
        elif framework(name):
            self._import_framework(step, at)
        else:
            shared = not self._setup and step.kind == IMPORT and self._loading.share(name, step.value)
            if not shared and name not in sys.modules:
                self._leave(step, at, self._setup)

    def _import_framework(self, step: Step, at: int) -> None:
        top = package(step.name)
        loaded = top in sys.modules
        obstacle = self._obstacle(top) or (self._foreign if not loaded or self._patched else "")
        if obstacle:
            self._withheld[top] = obstacle
            if not loaded:
                self._leave(step, at, obstacle)
        elif step.kind == MAY_IMPORT:
            self._unsure = True  # `load_late` loads this framework
        elif not self._loading.share(step.name, step.value) and not loaded:
            self._leave(step, at, "")

    def _leave(self, step: Step, at: int, reason: str) -> None:
        """Leaves a library to the ranks. The effects of its import are unknown, and may matter to later libraries."""
        if reason and self._loading.installed(step.name):
            self.skipped.setdefault(package(step.name), reason)
        self._setup = self._setup or f"it is imported after {package(step.name)}, which is not preloaded"
        self._load_beneath(step, at)

    def _load_known(self, name: str, names: tuple[str, ...]) -> None:
        if not self._unknown:
            self._loading.share(name, names)
        elif package(name) in HEAVY and package(name) not in sys.modules:
            self.skipped.setdefault(package(name), self._unknown)

    def _load_beneath(self, step: Step, at: int) -> None:
        """Loads PyTorch and NumPy, where a library that is not shared has been the first to import them."""
        if "torch" in sys.modules:
            return
        begin = self._packages[package(step.name)]
        imports = (other.name for other in self._source.steps[at:] if other.kind in (IMPORT, MAY_IMPORT) and not standard(other.name))
        later = (self._packages.get(package(name), -1) for name in imports)
        end = min((position for position in later if position > begin), default=len(self._modules))
        if step.kind == IMPORT:
            self._load_heavy(range(begin, end))
        elif any(begin < self._packages.get(name, -1) < end for name in HEAVY):
            self._unsure = True

    def _load_heavy(self, positions: range) -> None:
        for position, name in sorted((self._packages.get(name, -1), name) for name in HEAVY):
            if position in positions and name not in sys.modules:
                self._vary_before(position)
                self._load_known(name, ())

    def _vary_before(self, position: int) -> None:
        """Marks the variables that an earlier start has changed by then, in a way that neither the source nor the shared imports show."""
        for after, writer, name in self._writes:
            explained = self._assigned if writer == "own" else self._loading.written
            if after < position and name not in explained:
                self._loading.vary(name, "the script sets" if writer == "own" else "another library sets")
