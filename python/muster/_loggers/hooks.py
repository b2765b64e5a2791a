"""Where the import hook of a rank enters the package."""

from __future__ import annotations

import importlib
from types import ModuleType

from .._patching import Patches
from . import process

_attached: set[str] = set()


def imported(library: str, module: ModuleType, run_folder: str) -> None:
    """library: a module of this package"""
    if library not in _attached:
        _attached.add(library)
        process.adopt(run_folder)
        importlib.import_module(f"{__package__}.{library}").attach(module, Patches())
