"""Waiting ranks exchange their reports through the agent's store."""

from __future__ import annotations

import json
import zlib

from .._before_script.muster_store import StoreConnection
from .collective_verdict import Call, Group, Report


class Board(StoreConnection):
    """A connection through which reports are posted and read."""

    def post(self, rank: int, report: Report | None) -> None:
        """Replaces the rank's report; None removes it."""
        value = zlib.compress(json.dumps(report).encode()) if report else b""
        self.set(f"collectives/{rank}", value)

    def reports(self, world_size: int) -> dict[int, Report]:
        """The reports that have been posted, by rank."""
        values = {rank: self.get(f"collectives/{rank}") for rank in range(world_size)}
        return {rank: _decoded(value) for rank, value in values.items() if value}


def _decoded(value: bytes) -> Report:
    report = Report(*json.loads(zlib.decompress(value)))
    groups = {name: Group(*group) for name, group in report.groups.items()}
    return report._replace(groups={name: group._replace(calls=[Call(*call) for call in group.calls]) for name, group in groups.items()})
