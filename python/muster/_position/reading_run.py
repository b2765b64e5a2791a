"""What the position in the data needs of a training, at every recovery level."""

from __future__ import annotations

from typing import Any, Protocol

from .reading_wait import ReadingWait


class ReadingRun(Protocol):
    """A `muster.Run`, or the `LoaderRun` of a script that is restarted as a whole."""

    rank: int
    world_size: int
    step: int
    tail_pending: bool
    _in_step: bool
    findings: Any
    skipping: Any
    reading_wait: ReadingWait

    def say(self, line: str) -> None: ...
