"""Where the import hook of a rank enters the package."""

from __future__ import annotations

import importlib
from types import ModuleType
from typing import TYPE_CHECKING

from .._patching import Patches
from .._rehearsal import recorder
from . import process, rehearsed

if TYPE_CHECKING:
    from .._before_script.muster_hooks import WhenRank

_attached: set[str] = set()


def imported(library: str, module: ModuleType, run_folder: str, when_rank: WhenRank) -> None:
    """library: a module of this package"""
    if library not in _attached:
        _attached.add(library)
        if recorder.folder():
            rehearsed.attach(library, module, Patches(), recorder.folder())
            return
        when_rank(lambda: process.adopt(run_folder))
        importlib.import_module(f"{__package__}.{library}").attach(module, Patches())
