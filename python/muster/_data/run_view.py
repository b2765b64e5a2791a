"""What this package needs from `muster.Run`, which it cannot import because `Run` is built on it."""

from __future__ import annotations

from typing import Any, Protocol

import torch


class RunView(Protocol):
    """A `muster.Run`."""

    rank: int
    world_size: int
    device: torch.device
    step: int
    begun: bool
    state: Any
    micro: Any

    def uses(self, samples: Any) -> None: ...

    def arrived(self) -> None: ...

    def tuned(self, text: str) -> None: ...
