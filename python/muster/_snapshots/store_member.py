"""One rank of a script that resumes from its framework's files, and its reports to its agent about those files."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

from .._agent import script
from .._agent.connection import Connection
from .._groups.spread import gather
from .._state.notes import Notes
from .choice import Choice
from .client import Client, Point
from .shared_storage import all_see
from .store_snapshots import Snapshots

FIRST_STEPS = 8  # as in the Java class SaveInterval
UNSHARED = "the snapshot of this stop does not reach storage, because the nodes share no checkpoint folder that they can write to"


class Member:
    """One rank in one generation.

    start: the step that the master takes for the group's first step
    whole: the newest snapshot that all ranks are known to have
    """

    def __init__(self, agent: Connection, form: Mapping[str, Any], retire: Callable[[str], NoReturn] | None = None) -> None:
        """form: this rank's place, with the fields of the message `form`
        retire: ends a managed worker without a failure; None in a rank of an unmanaged command"""
        self.welcome, self._agent, self._link, self._is_managed = agent.welcome, agent, agent.link, retire is not None
        self.generation, self.rank, self.world_size = form["generation"], form["rank"], form["worldSize"]
        self.node, self.is_first_of_node = os.environ["MUSTER_WORKER"].rpartition("/")[0], form["localRank"] == 0
        self.client, self.choice = Client(agent), Choice(agent, self.generation, retire)
        self.snapshots = Snapshots(self.client, self.generation, self.rank, self.world_size)
        self.start, self.whole = form.get("startStep", 0), Point(0, 0)

    @staticmethod
    def of_this_process() -> Member:
        """The member of a script that is restarted as a whole."""
        agent = script.connected()
        if script.session:
            return Member(agent.worker.agent, agent.worker.form, agent.worker.retire)
        agent.read_in_background()
        place = {"rank": "RANK", "worldSize": "WORLD_SIZE", "localRank": "LOCAL_RANK"}
        return Member(agent, {"generation": agent.generation, **{field: int(os.environ[name]) for field, name in place.items()}})

    def announce(self, number: int, world_sizes: Sequence[int], reason: str, durable: bool = True) -> None:
        """The snapshots of this group follow the snapshot with this number."""
        self.client.announce(self.generation, number, world_sizes, reason, durable)

    def say(self, line: str) -> None:
        """Shows the line once on this host, whatever the numbers in it: a disk that is full stays so for a while."""
        if Notes(Path(self.welcome["controlPage"]).parent).is_news(re.sub("[0-9]+", "", line)):
            self._link.send("tuned", text=line)

    def interval(self) -> int:
        """Steps between two snapshots. Until the master has sent an interval, this is the master's initial interval."""
        configured = int(self._agent.checks["memory-every"])
        return int(self._agent.save_every) or (configured if configured > 0 else FIRST_STEPS)

    def leave_for_size(self, number: int, world_sizes: Sequence[int], reason: str) -> NoReturn:
        """Called by all ranks. This group cannot use the saved files, so the run waits for a group that can."""
        self.announce(number, world_sizes, reason)
        self.choice.exit(reason)

    def stores_last(self) -> bool:
        """Called by all ranks. Whether they have to `persist` the snapshot of a stop; the master does that for managed ranks. Shards in
        separate folders would never become a checkpoint, and never be deleted."""
        if self._is_managed or not int(self._agent.checks["persist-ns"]):
            return False
        is_shared = len(set(gather(self.node))) == 1 or all_see(self.welcome["checkpoints"], self.rank)
        if not is_shared and self.rank == 0:
            self.say(UNSHARED)
        return is_shared

    def persist(self, number: int, total_size: int) -> None:
        """Waits for the storage.

        total_size: the bytes of all ranks' files"""
        problem = self.client.persist(self.generation, number, optional=True, last=True, stateBytes=total_size).result()["problem"]
        if problem:
            stays = "so it stays on these hosts, and the run resumes from it only there; earlier checkpoints stay"
            self.say(f"cannot write the snapshot of step {number} to storage, {stays}: {problem}")

    def failed(self, number: int, problem: str, durable: bool) -> None:
        """A snapshot that was due does not come.

        durable: the master may be waiting for the snapshot"""
        if durable:
            self.client.failed(self.generation, number, problem)
        self.say(f"cannot take a snapshot of step {number}, so a restart would lose more steps; training continues: {problem}")
