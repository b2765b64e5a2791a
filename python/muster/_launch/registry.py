"""Finds the adapters, and installs each when the script imports its framework."""

from __future__ import annotations

import ast
import functools
import importlib
from collections.abc import Iterable
from types import ModuleType
from typing import Any, Callable

from .._before_script.muster_hooks import ADAPTERS, registered_adapters, when_imported
from .._private_names import data, missing
from .._recovery import levels, rank

Watch = Callable[[type, "Iterable[str]"], None]

# Functions that take the main script's syntax tree and its path, and return another tree or None.
REWRITERS = ["muster._frameworks.rewritten.rewriting:rewrite"]
LOOP = "_muster_loop"  # a variable of each module whose loop is rewritten

# Other frameworks import these packages, so their version matters only once a script trains through them.
OFTEN_UNUSED = ("accelerate", "lightning.fabric", "lightning_fabric")

_seen: set[str] = set()  # the modules whose adapter this process has made


class Adapters:
    """The adapters of one process.

    installed: whether any adapter is installed
    objection: why the first adapter that was not installed does not support its framework
    packages: the top-level packages of the adapters so far, and of their frameworks
    """

    def __init__(self) -> None:
        self.installed = False
        self.objection: str | None = None
        self.packages: set[str] = set()
        self._active = False

    def activate(self, watch: Watch, give_up: Callable[[str], None]) -> None:
        """Called before the script starts.

        watch: gets each class of a framework with its attributes that reveal the rank
        give_up: gets the reason if a framework is unknown, or may be patched only in part"""
        self._active = True
        for module, target in {**ADAPTERS, **registered_adapters()}.items():
            when_imported(module, functools.partial(self._install, target, watch, give_up))
        for module in data.NAMES:
            when_imported(module, functools.partial(_probe_data, give_up))

    def _install(self, target: str, watch: Watch, give_up: Callable[[str], None], module: ModuleType) -> None:
        self.packages.update(name.partition(":")[0].partition(".")[0] for name in (module.__name__, target))
        if module.__name__ in _seen:
            return
        adapter, objection = _made(target, module)
        if objection:
            self.objection = self.objection or objection
            if not module.__name__.startswith(OFTEN_UNUSED):
                give_up(objection)
            return
        try:
            adapter.install()
            for owner, names in adapter.rank_attributes().items():
                watch(owner, names)
        except Exception as error:  # noqa: BLE001 - the script still runs
            give_up(f"the adapter {target} failed with {error!r}")
        self.installed = True

    def rewrite(self, tree: ast.Module, path: str) -> ast.Module:
        """Returns the tree that is compiled."""
        for target in REWRITERS if self._active else ():
            tree = _load(target)(tree, path) or tree
        return tree


def follow(target: str, module: ModuleType) -> bool:
    """Installs an adapter in a script that is restarted as a whole. Returns whether the adapter acts in such a script."""
    if not getattr(_load(target), "follows", False):
        return False
    if module.__name__ not in _seen:
        adapter, objection = _made(target, module)
        if objection:
            rank.say_level(levels.without_snapshots(objection))
            return False
        adapter.install()
    return True


def _made(target: str, module: ModuleType) -> tuple[Any, str | None]:
    """The adapter, and why it must not be installed."""
    _seen.add(module.__name__)
    try:
        adapter = _load(target)(module)
        return adapter, adapter.check()
    except Exception as error:  # noqa: BLE001 - it imports a name that this version lacks, say
        return None, f"the adapter {target} does not fit this version of {module.__name__}: {error!r}"


def _probe_data(give_up: Callable[[str], None], module: ModuleType) -> None:
    name = module.__name__
    lacking = missing(name.partition(".")[0], [f"{name}:{each}" for each in data.NAMES[name]])
    if lacking:
        give_up(lacking)


def _load(target: str) -> Any:
    module, _, name = target.partition(":")
    return functools.reduce(getattr, name.strip().split("."), importlib.import_module(module.strip()))
