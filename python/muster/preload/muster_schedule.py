"""Decides which imports a parent may perform ahead of the script, and with which environment."""

from __future__ import annotations

import sys

from muster_libraries import known, package, standard
from muster_source import FILTER, IMPORT, MAY_IMPORT, SET, SETUP, UNKNOWN, VARY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from muster_loading import Loading
    from muster_source import Source, Step

HEAVY = ("numpy", "torch")


class Schedule:
    """Follows the steps of the script.

    Any library is shared while the script has only imported, defined and set environment variables. The known libraries are also
    shared after its usual setup, and once PyTorch is loaded, so are the parts of them that load on first use.

    modules: what an earlier start has imported, in that order
    writes: environment variables that it has changed, each as writer (`own` or `library`), name, and the module imported last
    """

    def __init__(self, loading: Loading, source: Source, modules: list[str], writes: list[list[str]]) -> None:
        self.skipped: dict[str, str] = {}  # libraries that each rank imports, with the reason
        self._loading, self._source, self._modules = loading, source, modules
        self._positions = {name: at for at, name in reversed(list(enumerate(modules)))}
        self._packages = {package(name): at for at, name in reversed(list(enumerate(modules)))}
        self._writes = [(self._positions.get(after, -1), writer, name) for writer, name, after in writes]
        self._assigned = {step.name for step in source.steps if step.kind in (SET, VARY)}
        self._setup = ""  # why unknown libraries are no longer shared
        self._unknown = ""  # why no library is shared any longer
        self._unsure = False  # whether the script may have loaded PyTorch or NumPy before this process does

    def run(self) -> None:
        for at, step in enumerate(self._source.steps):
            if step.kind in (IMPORT, MAY_IMPORT):
                self._import(step, at)
            elif step.kind == SET:
                self._set(step)
            elif step.kind == VARY:
                self._loading.vary(step.name, f"{step.where} sets")
            elif step.kind in (FILTER, SETUP, UNKNOWN):
                if step.kind == FILTER and "torch" not in sys.modules:
                    self._loading.filter_warnings(step.name, *step.value)
                self._setup = self._setup or f"{step.where} runs before the import"
                if step.kind == UNKNOWN and "torch" not in sys.modules:
                    self._unknown = self._unknown or f"{step.where} runs before the import"
        self._vary_before(len(self._modules))
        for name in self._modules:
            if known(name):
                self._load_known(name, ())

    def _set(self, step: Step) -> None:
        after = min((after for after, writer, name in self._writes if (writer, name) == ("own", step.name)), default=-1)
        self._load_heavy(range(after + 1))  # in a way that the source does not show
        if self._unsure or self._setup and "torch" in sys.modules:
            self._loading.vary(step.name, f"{step.where} sets")
        else:
            self._loading.assign(step.name, step.value)

    def _import(self, step: Step, at: int) -> None:
        name = step.name
        if package(name) not in self._packages:
            if step.kind == IMPORT and not known(name) and name not in sys.modules:
                self._setup = self._setup or f"{step.where} runs before the import"  # `importlib.import_module` is not observed
            return
        self._vary_before(self._positions.get(name, self._packages[package(name)]))
        self._loading.used = {variable for variable, first in self._source.variables.items() if first <= at}
        if known(name):
            if step.kind == IMPORT:
                self._load_known(name, step.value)
            elif not standard(name) and "torch" not in sys.modules:
                self._unsure = True
        elif self._setup or step.kind == MAY_IMPORT or not self._loading.share(name, step.value):
            if name in sys.modules:
                return
            if self._setup and self._loading.installed(name):
                self.skipped.setdefault(package(name), self._setup)
            self._setup = self._setup or f"it is imported after {package(name)}, which is not preloaded"
            self._load_beneath(step, at)

    def _load_known(self, name: str, names: tuple[str, ...]) -> None:
        if not self._unknown:
            self._loading.share(name, names)
        elif package(name) in HEAVY and package(name) not in sys.modules:
            self.skipped.setdefault(package(name), self._unknown)

    def _load_beneath(self, step: Step, at: int) -> None:
        """PyTorch and NumPy, where a library that is not shared has been the first to import them."""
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
        """Variables that an earlier start has changed by then, in a way that neither the source nor the shared imports show."""
        for after, writer, name in self._writes:
            explained = self._assigned if writer == "own" else self._loading.written
            if after < position and name not in explained:
                self._loading.vary(name, "the script sets" if writer == "own" else "another library sets")
