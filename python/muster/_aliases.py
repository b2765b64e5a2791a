"""Module names that stored pickles and existing scripts use, and the modules that they stand for.

Checkpoints name the classes of `muster.skeleton`, `muster.records._tensor` and the builders of `muster.layouts`, and a script's own
state may hold a `Part`, a `PerRank` or a `Batch`. Never remove an entry.
"""

from __future__ import annotations

import importlib
import sys

ALIASES = {
    "agent": "_agent.agent",
    "dataset": "_data.dataset",
    "files": "_saving.files",
    "groups": "_groups.groups",
    "hoststates": "_saving.hoststates",
    "layout": "_data.layout",
    "layouts": "_tensors.layouts",
    "link": "_agent.link",
    "page": "_agent.page",
    "parts": "_tensors.parts",
    "perrank": "_state.perrank",
    "records": "_state.records",
    "saver": "_saving.saver",
    "script": "_agent.script",
    "skeleton": "_tensors.skeleton",
    "spread": "_groups.spread",
    "state": "_state.state",
    "tensors": "_tensors.tensors",
    "updates": "_state.updates",
    "watch": "_agent.watch",
}


def install() -> None:
    """Registers each module under its alias too. `import` and `pickle` load the package first and then look in
    `sys.modules`, so both find the one module object, and no class is defined twice."""
    for alias, name in ALIASES.items():
        module = importlib.import_module(f"muster.{name}")
        sys.modules[f"muster.{alias}"] = module
        setattr(sys.modules["muster"], alias, module)
