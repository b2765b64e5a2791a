"""What frameworks keep from their import that belongs to one rank, and how a forked rank gets its own."""

from __future__ import annotations

import os
import sys

LIGHTNING = ("lightning.fabric.utilities.rank_zero", "lightning_fabric.utilities.rank_zero", "pytorch_lightning.utilities.rank_zero")
TORCHMETRICS = "torchmetrics.utilities.prints"
RANKS = ("RANK", "LOCAL_RANK")
# Modules that may draw random numbers at import, with the name under which they keep them
DRAWING = {"transformers.utils.hub": "SESSION_ID", "multiprocess.process": "_current_process", "rich.style": "_id_generator"}


def reads_again(module: str, variable: str) -> bool:
    """Whether `read_rank` repeats this read of an environment variable."""
    return variable in RANKS and (module in LIGHTNING or module == TORCHMETRICS)


def known_version(module: str) -> bool:
    """Whether a loaded module has the names that its repair needs."""
    names = _names(module)
    if module in DRAWING:
        return DRAWING[module] in names
    return hasattr(names.get("rank_zero_only"), "rank") and (module == TORCHMETRICS or "_get_rank" in names)


def read_rank() -> None:
    """Sets `rank_zero_only.rank` of Lightning and torchmetrics from the environment, as their import does."""
    for module in filter(known_version, LIGHTNING):
        _names(module)["rank_zero_only"].rank = _names(module)["_get_rank"]() or 0
    if known_version(TORCHMETRICS):
        _names(TORCHMETRICS)["rank_zero_only"].rank = int(os.environ.get("LOCAL_RANK", "0"))


def draw_again() -> None:
    if known_version("transformers.utils.hub"):
        _names("transformers.utils.hub")["SESSION_ID"] = sys.modules["uuid"].uuid4().hex
    if known_version("multiprocess.process"):
        _names("multiprocess.process")["_current_process"].authkey = os.urandom(32)
    if known_version("rich.style"):
        _names("rich.style")["_id_generator"] = sys.modules["itertools"].count(sys.modules["random"].getrandbits(24))


def _names(module: str) -> dict:  # type: ignore[type-arg]  # Python 3.8 knows no dict[...]
    return getattr(sys.modules.get(module), "__dict__", {})
