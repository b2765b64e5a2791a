"""Probes the installed frameworks for the names that their adapters use."""

from __future__ import annotations

import contextlib
import importlib
import importlib.metadata
from collections.abc import Iterable

from .._frameworks.lightning.package import Package
from .._frameworks.trainer import support
from .._launch import usage
from .._private_names import accelerate, lightning, megatron, missing, torch, torchtitan

REMEDY = "upgrade Muster, or install a release of that library that Muster's manual lists as tested"
REPORTED = frozenset(("accelerate", "datasets", "deepspeed", "lightning", "peft", "pytorch_lightning", "torchtitan", "transformers", "trl"))
OF_FRAMEWORKS: dict[str | None, tuple[str, ...]] = {
    usage.TRAINER: ("transformers", "accelerate"),
    usage.MEGATRON: ("megatron-core",),
    usage.MEGATRON_BRIDGE: ("megatron-bridge", "megatron-core"),
}


def versions(framework: str | None, packages: Iterable[str]) -> list[str]:
    """Returns the versions of the libraries that are installed: a script may import a library only under a condition."""
    found = []
    for name in sorted({*REPORTED.intersection(packages), *OF_FRAMEWORKS.get(framework, ())}):
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            found.append(f"{name} {importlib.metadata.version(name)}")
    return found


def obstacle(framework: str | None) -> str | None:
    """Imports the framework. Returns why its adapter does not fit it, as a phrase that follows "because"."""
    if framework is None:
        return None
    if framework == usage.RESUMABLE:
        return missing("torch", torch.OWN_LOOPS)
    module = importlib.import_module(usage.DEEPSPEED if framework == usage.DEEPSPEED_STEPS else framework)
    if framework == usage.TRAINER:
        importlib.import_module("accelerate")  # Trainer imports without it, but does not train
        return support.lacking(module)
    if framework in usage.LIGHTNING:
        return Package(module).missing_name()
    if framework == usage.MEGATRON:
        return missing("megatron.core", megatron.NAMES)
    if framework == usage.MEGATRON_BRIDGE:
        return missing("megatron.bridge", megatron.BRIDGE)
    if framework == usage.TORCHTITAN:
        return missing("torchtitan", torchtitan.NAMES)
    if framework == "accelerate":
        return missing("accelerate", accelerate.NAMES + accelerate.LOOPS)
    return lightning.missing_in(framework, lightning.FABRIC) if framework in usage.LOOPS else None
