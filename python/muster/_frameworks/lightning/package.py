"""The parts of Lightning that the adapter uses. They come from `lightning.pytorch` or from `pytorch_lightning`, which
are separate copies of the same code."""

from __future__ import annotations

import importlib
from types import ModuleType
from typing import Any

from ..._private_names import lightning, missing, torchmetrics

FABRICS = {"lightning.pytorch": "lightning.fabric", "pytorch_lightning": "lightning_fabric"}


class Package:
    """Either `lightning.pytorch` or `pytorch_lightning`.

    fits: how often the script has called `fit`"""

    def __init__(self, root: ModuleType) -> None:
        self.root: Any = root
        self.name = root.__name__
        self.fits = 0

    def part(self, name: str) -> Any:
        return importlib.import_module(f"{self.name}.{name}")

    def fabric(self, name: str) -> Any:
        """A module of the Fabric that this package builds on."""
        return importlib.import_module(f"{FABRICS[self.name]}.{name}")

    def missing_name(self) -> str | None:
        """The reason against recovery in place, if a private name that the adapter uses is missing."""
        return lightning.missing_in(self.name, lightning.TRAINER) or missing("torchmetrics", torchmetrics.METRIC)

    def owns(self, value: Any) -> bool:
        """Whether the value's class is Lightning's."""
        return type(value).__module__.startswith(f"{self.name}.")

    def is_scripts(self, owner: Any, hook: str) -> bool:
        """Whether the code of this hook is not Lightning's."""
        method = getattr(owner, hook, None)
        return method is not None and not (getattr(method, "__module__", None) or "").startswith(f"{self.name}.")
