"""Where the import hook of a rank enters the package."""

from __future__ import annotations

from types import ModuleType

from . import dcp, lightning, loops, rank, saves, trainer

ATTACH = {
    "trainer": trainer.attach,
    "lightning": lightning.attach,
    "accelerate": loops.attach_accelerate,
    "fabric": loops.attach_fabric,
    "dcp": dcp.attach,
}


def imported(kind: str, module: ModuleType, stop_seconds: float, run_folder: str) -> None:
    """A script looks for its newest checkpoint after it has imported its framework, so torn ones are set aside now.

    kind: a key of ATTACH; empty for a module that only searches for checkpoints
    """
    if not rank.hooked():
        rank.adopt(rank.Rank(stop_seconds, run_folder))
    if not rank.this().has_looked:
        rank.this().has_looked = True
        saves.set_torn_aside()
    if kind:
        ATTACH[kind](module)
