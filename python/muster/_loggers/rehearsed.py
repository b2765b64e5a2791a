"""Keeps a rehearsal out of the user's loggers."""

from __future__ import annotations

import os
from collections.abc import Callable
from types import ModuleType
from typing import Any

from .._patching import Patches


def attach(library: str, module: ModuleType, patches: Patches, folder: str) -> None:
    """folder: a folder that is removed after the rehearsal"""
    place = os.path.join(folder, library)

    def disabled(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        return plain(*arguments, **{**named, "mode": "disabled"})

    def moved(keyword: str) -> Callable[..., None]:
        """The place is the first parameter of both constructors."""
        return lambda plain, made, *arguments, **named: plain(made, place, *arguments[1:], **_without(named, keyword))

    if library == "wandb":
        patches.wrap(module, "init", disabled)
    elif library == "mlflow":
        os.environ.pop("MLFLOW_RUN_ID", None)
        os.environ["MLFLOW_ALLOW_FILE_STORE"] = "true"
        patches.wrap(module.MlflowClient, "__init__", moved("tracking_uri"))
    else:
        patches.wrap(module.SummaryWriter, "__init__", moved("log_dir"))


def _without(named: dict[str, Any], keyword: str) -> dict[str, Any]:
    return {name: each for name, each in named.items() if name != keyword}
