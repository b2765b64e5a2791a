"""The events of a `Training`, to which each recovery level reacts in its own way."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import torch


class Events:
    """Ignores the events, as a script without Muster does. `Training` describes each event."""

    def begin(self, step: int, total: int | None) -> int:
        return step

    def begin_step(self) -> None:
        pass

    def commit_step(self, step: int, loss: Any, samples: float, tail: bool) -> None:
        pass

    def begin_tail(self) -> None:
        pass

    def is_tail_pending(self) -> bool:
        return False

    def script_saves(self) -> None:
        pass

    def stop_early(self, step: int, reason: str) -> None:
        pass

    def iterate(self, loader: Iterable[Any], epoch: int) -> Iterator[Any]:
        return iter(loader)


def models_in(objects: Mapping[str, Any]) -> dict[str, torch.nn.Module]:
    return {name: each for name, each in objects.items() if isinstance(each, torch.nn.Module)}
