"""Makes all ranks read the same saved files, or no files."""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from datetime import timedelta
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .choice import unreadable
from .client import Point
from .store_member import Member
from .store_snapshots import GONE, NoFilesError

IMPORT_SECONDS = 600  # by which one rank may lag behind another before the ranks have a process group


class Loaded(NamedTuple):
    """note: the same for all ranks of a save"""

    point: Point
    note: dict[str, Any]
    files: dict[str, torch.Tensor]


class Loader:
    """All ranks call `newest` together.

    gather: returns a plain value of each rank
    foreign_step: after `newest`, the step of a state which was saved at another level or by another owner; else 0
    """

    def __init__(self, member: Member, owner: str, gather: Callable[[Any], list[Any]], of_any_size: bool = False) -> None:
        self._member, self._owner, self._gather, self._of_any_size = member, owner, gather, of_any_size
        self.foreign_step = 0

    def newest(self) -> Loaded | None:
        """Reads the state that the master names, and asks for another state for as long as reading fails."""
        problem = ""
        while found := self._member.choice.find(problem=problem):
            try:
                return self._read(found.point)
            except NoFilesError:
                self.foreign_step = found.point.number
                break
            except UnreadableError as error:
                problem = unreadable(found.point, str(error), error.is_partial) if error.is_here else ""
        return None

    def _read(self, point: Point) -> Loaded:
        """The notes come first, since they name the world size. A read from storage verifies a whole shard, so it takes the
        files along."""
        member, own = self._member, [self._member.rank]
        notes, files = self._together(point, own, own if point.place == "storage" else [], is_needed=False)
        all_notes = self._gather(notes)
        note = next((each[0] for each in all_notes if each), None)
        if note is None or (note["world_size"] == member.world_size and not all(all_notes)):
            raise UnreadableError("some ranks find no part of it on their nodes", not notes, is_partial=True)
        if any(each and each[0] != note for each in all_notes):
            raise UnreadableError("its parts belong to different saves", True)
        if note["owner"] != self._owner:
            raise NoFilesError()
        if note["world_size"] != member.world_size:
            if note["world_sizes"] and member.world_size not in note["world_sizes"] and not self._of_any_size:
                member.leave_for_size(point.number, note["world_sizes"], note["reason"])
            former = list(range(note["world_size"])) if member.is_first_of_node else []
            _, files = self._together(point, former, former)
        elif point.place != "storage":
            _, files = self._together(point, own, own)
        return Loaded(point, note, files)

    def _together(self, point: Point, notes_of: list[int], files_of: list[int], is_needed: bool = True) -> Any:
        """is_needed: a missing note is an error"""
        found: Any = [], {}
        failure: Any = None
        try:
            if notes_of:
                found = self._member.snapshots.read(point, notes_of, files_of)
            if is_needed and len(found[0]) < len(notes_of):
                failure = [f"node {self._member.node} lacks the files of some ranks", False, True]
        except OSError as problem:
            failure = [str(problem), isinstance(problem, NoFilesError), GONE in str(problem)]
        failures = [each for each in self._gather(failure) if each]
        if any(is_other_kind for _, is_other_kind, _ in failures):
            raise NoFilesError()
        if failures:
            raise UnreadableError((failure or failures[0])[0], bool(failure), is_partial=all(is_lacking for *_, is_lacking in failures))
        return found


class UnreadableError(Exception):
    """Raised on all ranks.

    is_here: this rank is among the ranks that have failed
    is_partial: nothing is damaged
    """

    def __init__(self, problem: str, is_here: bool, is_partial: bool = False) -> None:
        super().__init__(problem)
        self.is_here, self.is_partial = is_here, is_partial


class StoreGather:
    """Gathers through the agent's store, for the ranks of an unmanaged command that have no process group yet."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._store = dist.TCPStore(os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"]), timeout=timedelta(seconds=IMPORT_SECONDS))

    def __call__(self, value: Any) -> list[Any]:
        store, member = self._store, self._member
        prefix = f"muster/files/{member.generation}"
        key = f"{prefix}/{store.add(f'{prefix}/calls/{member.rank}', 1)}"
        store.set(f"{key}/{member.rank}", json.dumps(value))
        if store.add(f"{key}/count", 1) == member.world_size:  # the last rank collects, and leaves out repetitions
            distinct = dict.fromkeys(store.get(f"{key}/{rank}").decode() for rank in range(member.world_size))
            store.set(f"{key}/all", f"[{','.join(distinct)}]")
        return list(json.loads(store.get(f"{key}/all")))
