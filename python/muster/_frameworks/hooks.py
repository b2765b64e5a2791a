"""Where the import hook of a rank enters the package."""

from __future__ import annotations

from types import ModuleType
from typing import TYPE_CHECKING, Any

from .._background_saves import dcp as background
from .._before_script.muster_hooks import at_once
from .._launch import registry, restarted_output
from .._own_checkpoints import dcp, saves
from .._recovery import rank, stop
from .._step_counting import deepspeed, loops, updates

if TYPE_CHECKING:
    from .._before_script.muster_hooks import WhenRank


def _attach_dcp(package: ModuleType) -> None:
    dcp.attach(package)
    background.attach(package)


# These patches count the steps and log the saves of loops that no adapter follows.
ATTACH: dict[str, Any] = {
    "accelerate": loops.attach_accelerate,
    "fabric": loops.attach_fabric,
    "deepspeed": deepspeed.attach_engine,
    "pipeline": deepspeed.attach_pipeline,
    "dcp": _attach_dcp,
    "megatron": background.attach_megatron,
}
RESUMED = ("", "deepspeed")  # the kinds whose training Muster can resume


def first_update(stop_seconds: float, run_folder: str) -> updates.Updates:
    """Returns the hooks to call around this and all later updates of an optimizer."""
    stop.adopt(stop_seconds, run_folder)
    return updates.Updates()


def imported(kind: str, module: ModuleType, stop_seconds: float, run_folder: str, when_rank: WhenRank = at_once) -> None:
    """A script looks for its newest checkpoint after it has imported its framework, so torn ones are set aside now.

    kind: a key of ATTACH, or an adapter as `module:Class`; empty for a module that needs no patch
    """
    stop.adopt(stop_seconds, run_folder)
    if not rank.this().has_looked:
        rank.this().has_looked = True
        when_rank(_look_back)
    if kind in RESUMED or (":" in kind and registry.follow(kind, module)):
        restarted_output.begin(when_rank)
    if kind in ATTACH:
        ATTACH[kind](module)


def _look_back() -> None:
    rank.this().heap.recovers()  # the script is about to build the model that a former process has noted
    background.recover()
    saves.set_torn_aside()
