"""What differs between a managed rank and a rank of an unmanaged command: who chooses the state to resume from, and stores that of a stop."""

from __future__ import annotations

import abc
import contextlib
import os
import re
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn

from .._agent.agent import FENCED
from .._groups.spread import gather
from .._state.notes import Notes
from .choice import Candidate, Choice
from .client import Client, Point, best_first
from .shared_storage import all_see
from .store_snapshots import Snapshots

FIRST_STEPS = 8  # as in the Java class SaveInterval
UNSHARED = "the snapshot of this stop does not reach storage, because the nodes share no checkpoint folder that they can write to"


class Member(abc.ABC):
    """One rank in one generation.

    start: the step that the master takes for the group's first
    whole: the newest snapshot that all ranks are known to have
    choice: the saved states, once `find_states` has run
    obstacle: why a managed script does not recover in place
    """

    choice: Choice
    obstacle = ""

    def __init__(self, agent: Any, generation: int, rank: int, world_size: int, local_rank: int) -> None:
        self.welcome, self._agent, self._link = agent.welcome, agent, agent.link
        self.generation, self.rank, self.world_size = generation, rank, world_size
        self.node, self.is_first_of_node = os.environ["MUSTER_WORKER"].rpartition("/")[0], local_rank == 0
        self.client = Client(agent)
        self.snapshots = Snapshots(self.client, generation, rank, world_size)
        self.start, self.whole = 0, Point(0, 0)

    def announce(self, number: int, world_sizes: Sequence[int], reason: str, durable: bool = True) -> None:
        """The snapshots of this group follow the one of this number."""
        self.client.announce(self.generation, number, world_sizes, reason, durable)

    def say(self, line: str) -> None:
        """Once on this host, whatever its numbers: a disk that is full stays so for a while."""
        if Notes(Path(self.welcome["controlPage"]).parent).is_news(re.sub("[0-9]+", "", line)):
            self._link.send("tuned", text=line)

    def interval(self) -> int:
        """Steps between two snapshots. Until the master has sent one, it is the one with which the master begins."""
        configured = int(self._agent.checks["memory-every"])
        return int(self._agent.save_every) or (configured if configured > 0 else FIRST_STEPS)

    def has_part_of(self, point: Point) -> bool:
        """Whether this node may have."""
        return True

    @abc.abstractmethod
    def find_states(self, gathered: Callable[[Any], list[Any]]) -> None:
        """All ranks: gives `choice` the states to resume from."""

    @abc.abstractmethod
    def cannot_read(self, point: Point, problem: str, is_here: bool, is_partial: bool) -> None:
        """All ranks. Returns if the next candidate is to be tried."""

    @abc.abstractmethod
    def leave_for_size(self, number: int, world_sizes: Sequence[int], reason: str) -> NoReturn:
        """All ranks: a master without the run's journal has formed a group that cannot use the saved files."""

    def begins(self) -> None:
        """All ranks, before the first training."""

    def stores_last(self) -> bool:
        """All ranks: whether they have to `persist` the snapshot of a stop. The master does that for managed ranks."""
        return False

    def persist(self, number: int, total_size: int) -> None:
        """Waits for the storage.

        total_size: of all ranks' files"""
        problem = self.client.persist(self.generation, number, optional=True, last=True, stateBytes=total_size).result()["problem"]
        if problem:
            stays = "so it stays on these hosts, and the run resumes from it only there; earlier checkpoints stay"
            self.say(f"cannot write the snapshot of step {number} to storage, {stays}: {problem}")

    def failed(self, number: int, problem: str, durable: bool) -> None:
        """A snapshot that was due does not come.

        durable: the master may be waiting for it"""
        if durable:
            self.client.failed(self.generation, number, problem)
        self.say(f"cannot take a snapshot of step {number}, so a restart would lose more steps; training continues: {problem}")


class Managed(Member):
    """worker: the `ScriptWorker` of this process"""

    def __init__(self, worker: Any) -> None:
        form, self._worker, self.obstacle = worker.form, worker, worker.obstacle
        super().__init__(worker.agent, form["generation"], form["rank"], form["worldSize"], form["localRank"])
        self.start, self.choice = form["startStep"], Choice(worker.agent, self.generation, worker.retire)

    def find_states(self, gathered: Callable[[Any], list[Any]]) -> None:
        point = Point.of(self._worker.form)
        self.choice.candidates = [Candidate(point)] if point else []

    def cannot_read(self, point: Point, problem: str, is_here: bool, is_partial: bool) -> None:
        if is_here:
            self.client.announce(self.generation, self.start, None, "", True)  # a new master may take one shard for the whole
            self._worker.cannot_restore(problem)
        self._worker.await_retirement()

    def leave_for_size(self, number: int, world_sizes: Sequence[int], reason: str) -> NoReturn:
        self.announce(number, world_sizes, reason)
        retire: Callable[[str], NoReturn] = self._worker.retire
        retire(reason)

    def begins(self) -> None:
        self._worker.trains_from_files()


class Plain(Member):
    """agent: the `Script` of this process"""

    def __init__(self, agent: Any) -> None:
        of = os.environ
        super().__init__(agent, agent.generation, int(of["RANK"]), int(of["WORLD_SIZE"]), int(of["LOCAL_RANK"]))
        agent.read_in_background()
        self._listed: list[Point] = []
        self.choice = Choice(agent, self.generation)

    def find_states(self, gathered: Callable[[Any], list[Any]]) -> None:
        self._listed, failures, problem = self.client.listing(self.generation)
        told = gathered([sorted(map(list, self._listed)), [list(each) for each in failures], problem])
        loads = dict(sorted((failed, (saver, number, text)) for _, of_node, _ in told for failed, saver, number, text in of_node))
        points = sorted({Point(*point) for listed, _, _ in told for point in listed}, key=best_first)
        self.choice.candidates = [Candidate(point, [text for *state, text in loads.values() if tuple(state) == point[:2]]) for point in points]
        if self.generation > 1 or self._agent.checks.get("stores-notes"):  # else this is the first start of a run without a name
            self.choice.storage_problem = next(filter(None, (problem for *_, problem in told)), "")

    def has_part_of(self, point: Point) -> bool:
        return point in self._listed

    def cannot_read(self, point: Point, problem: str, is_here: bool, is_partial: bool) -> None:
        if self.rank == 0 and not is_partial:
            self.say(f"cannot read step {point.number} from {point.place}, so an earlier state is tried: {problem}")

    def leave_for_size(self, number: int, world_sizes: Sequence[int], reason: str) -> NoReturn:
        self.announce(number, world_sizes, reason)
        self.client.listed(self.generation)  # the agent has then read the message, before it sees the exit
        with contextlib.suppress(OSError, ValueError):
            sys.stdout.flush()
        os._exit(FENCED)

    def stores_last(self) -> bool:
        """Shards in separate folders would never become a checkpoint, and never be deleted."""
        if not int(self._agent.checks["persist-ns"]):
            return False
        is_shared = len(set(gather(self.node))) == 1 or all_see(self.welcome["checkpoints"], self.rank)
        if not is_shared and self.rank == 0:
            self.say(UNSHARED)
        return is_shared
