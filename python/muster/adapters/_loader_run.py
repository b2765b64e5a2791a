"""Takes the place of a `Run` for the position in the data, in a script that is restarted as a whole."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._agent import script
from .._position.findings import Findings
from .._position.marks import Verdict
from .._position.reading_wait import ReadingWait
from .._recovery import progress, rank
from .._state.perrank import PerRank


class LoaderRun:
    """What `DataPosition` needs of a `Run`. Without recovery in place, no batch is skipped, and none is kept for a rollback."""

    budget = 0
    tail_pending = _in_step = goes_back = False

    def __init__(self) -> None:
        self.rank, self.world_size, self.step = rank.this().number, rank.this().world_size, 0
        self.skipping, self.say = self, rank.say_for_all
        self.positions: dict[str, PerRank] = {}
        self.findings: Any = Findings(script.connected(), script.connected().generation)
        self.reading_wait = ReadingWait(self.world_size, progress.connect_store, lambda: None)  # hang detection begins with a step

    def register(self, **positions: PerRank) -> None:
        self.positions.update(positions)


class StrictFindings:
    """Replaces `Findings` where other batches than the first time prove that the snapshot's position no longer applies."""

    def __init__(self, findings: Findings, differs: Callable[[], None]) -> None:
        self._findings, self._differs = findings, differs

    def batches(self, verdict: Verdict, *arguments: Any, **named: Any) -> None:
        if verdict is Verdict.DIFFERENT:
            self._differs()
        self._findings.batches(verdict, *arguments, **named)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._findings, name)
