"""What the lower packages need from `muster.Run`, which they cannot import because `Run` is built on them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

import torch


class RunView(Protocol):
    """A `muster.Run`. An attribute has the type `Any` if its class is in a higher package."""

    rank: int
    world_size: int
    local_rank: int
    generation: Any  # None without Muster
    device: torch.device
    form: dict[str, Any]
    sharded: bool
    is_new_start: bool
    is_edited: bool

    step: int
    step_ns: int
    held: int
    asked: int | None
    extra_snapshot: int
    begun: bool
    left: bool
    tail_pending: bool
    is_final_in_backward: bool
    _in_step: bool
    loss: Any

    state: Any
    own: Any
    script_state: Any
    outer_generators: dict[str, Any]
    late_code: Any
    micro: Any
    gradients: Any
    skipping: Any
    findings: Any
    reading_wait: Any
    step_down: Any

    def register(self, **objects: Any) -> None: ...

    def restore(self, **objects: Any) -> None: ...

    def tensors(self, step: int) -> dict[str, Any]: ...

    def can_roll_back(self) -> bool: ...

    def loses_position_in(self, stream: Any) -> bool: ...

    def steps(self, total: int | None = None) -> Iterator[int]: ...

    def batch(self) -> Any: ...

    def uses(self, samples: Any) -> None: ...

    def arrived(self) -> None: ...

    def say(self, line: str) -> None: ...

    def changed(self, line: str) -> None: ...

    def tuned(self, text: str) -> None: ...

    def doubt(self, kind: str, text: str) -> None: ...

    def await_remedy(self) -> None: ...

    def leaves(self) -> int: ...

    def ends(self) -> None: ...
