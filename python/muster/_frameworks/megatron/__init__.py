"""The `pretrain` of Megatron-LM and that of Megatron Bridge resume from memory, with or without checkpoints of their own."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from typing import Any

from ..._patching import Patches
from ..._private_names import megatron, missing
from ...adapters import Adapter


class MegatronAdapter(Adapter):
    """It probes Megatron's names once the script calls `pretrain`, since Megatron's package is still loading until then."""

    follows = True

    def install(self) -> None:
        patches, package = Patches(), sys.modules["megatron.training"]
        patches.wrap(self.module, "pretrain", self._pretrain)
        if hasattr(package, "pretrain"):  # it was imported before the rank was forked
            patches.set(package, "pretrain", self.module.pretrain)

    def _pretrain(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        from .training import follow

        return follow(self.module, lambda: plain(*arguments, **named), named)


class BridgeAdapter(Adapter):
    """It wraps the function behind `pretrain`, which `finetune` and `distill` reach too, and which gets the finished settings."""

    follows = True

    def check(self) -> str | None:
        return missing("megatron.bridge", [megatron.BRIDGE_ENTRY])

    def install(self) -> None:
        Patches().wrap(self.module, "_pretrain", self._pretrain)

    def _pretrain(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        from .bridge import follow

        given = inspect.signature(plain).bind(*arguments, **named).arguments
        return follow(lambda: plain(*arguments, **named), given["state"], given["forward_step_func"], given.get("callback_manager"))
