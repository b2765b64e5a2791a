"""Module names that stored pickles use, and the modules that they stand for.

Checkpoints name the classes of `muster.skeleton`, `muster.records._tensor` and the builders of `muster.layouts`, and a script's own
state may hold a `Part`, a `PerRank` or a `Batch`. Never remove an entry.
"""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

ALIASES = {
    "layout": "_data.layout",
    "layouts": "_tensors.layouts",
    "parts": "_tensors.parts",
    "perrank": "_state.perrank",
    "records": "_state.records",
    "skeleton": "_tensors.skeleton",
}
# The variables of a loop on Accelerate or Fabric name modules of this package. They are loaded on demand, as they import a framework.
LOOPS, LOOPS_ALIASES = "muster._frameworks.rewritten", ("muster.adapters._loops", "muster._frameworks.loops")


class _LoopsFinder:
    """Each alias is an empty package, so that Python does not load a second copy of a module from its folder."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        is_alias = name in LOOPS_ALIASES or name.rpartition(".")[0] in LOOPS_ALIASES
        return ModuleSpec(name, self, is_package=name in LOOPS_ALIASES) if is_alias else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ not in LOOPS_ALIASES:
            sys.modules[module.__name__] = importlib.import_module(f"{LOOPS}.{module.__name__.rpartition('.')[2]}")


def install() -> None:
    """Registers each module under its alias too. `import` and `pickle` load the package first and then look in
    `sys.modules`, so both find the one module object, and no class is defined twice."""
    sys.meta_path.append(_LoopsFinder())
    for alias, name in ALIASES.items():
        module = importlib.import_module(f"muster.{name}")
        sys.modules[f"muster.{alias}"] = module
        setattr(sys.modules["muster"], alias, module)
