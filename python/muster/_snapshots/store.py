"""Keeps the files of a framework's own save in the agent's snapshots.

Before each save the ranks meet. There they learn whether all ranks have completed the previous save, whose
buffers then stay untouched, and take the interval that rank 0 has from the master.
"""

from __future__ import annotations

import collections
import contextlib
import os
import statistics
import time
from collections.abc import Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any, List, NamedTuple, NoReturn, Protocol

import torch
import torch.distributed as dist

from .._agent import script
from .._agent.page import ControlPage
from .._before_script import muster_attempts
from .._groups.meeting import Meeting
from .._groups.reductions import highest
from .._groups.spread import gather
from .._overhead.budget import RECENT_STEPS, SNAPSHOTS, budget
from .._tensors.host_memory import available_bytes, leaves_room_for_loaders
from .._tensors.tensors import SPARED_BYTES
from . import estimate, preparation
from .buffers import LARGE_BYTES_MIN
from .choice import Choice
from .client import SCRATCH, Point
from .hoststates import HostStates
from .store_loading import Loaded, Loader, StoreGather
from .store_member import FIRST_STEPS, Member

Content = List[torch.Tensor]  # 1-D pieces of uint8, on the CPU or a GPU; the file is their concatenation

SLACK_BYTES = 1 << 20  # that the agent adds to each buffer
TEMPORARY_BYTES_MAX = 64 << 20  # that a framework's save may allocate on the GPU, and a copy may keep during the next step

stop_points: StopPoints | None = None  # set by the hooks; without hooks, a stop saves nothing
_member: Member | None = None
_store: Store | None = None


class StopPoints(Protocol):
    """The ends of steps, at one of which all ranks end when the run stops."""

    def reached(self) -> bool:
        """Passes a point. Returns True if the ranks end at this point."""

    def end(self, line: str) -> None:
        """Prints the line and exits."""

    def leave(self) -> None:
        """No further point comes."""


class Saved(NamedTuple):
    """files: this rank's files, by relative path. At another world size, the first rank of each node has the files of all former ranks."""

    step: int
    world_size: int
    files: dict[str, torch.Tensor]


class Figures(NamedTuple):
    """The maxima over all ranks. A snapshot carries them from one start to the next.

    cost_ns: of a snapshot; 0: unknown
    """

    cost_ns: int = 0
    step_ns: int = 0


def meets(number: int, every: int, newest: int) -> bool:
    """Whether the ranks compare their intervals after this step. A new interval follows a save, and reaches each rank at
    another step, so the ranks also look for it 8, 16, 32, … steps later.

    newest: the step of the last save, or of the start"""
    since = number - newest
    return since > 0 and (number % every == 0 or (since >= FIRST_STEPS and since & (since - 1) == 0))


def claim(owner: str) -> Store | None:
    """Called by all ranks, once they have their default process group. None if the job makes no snapshots, the script saves through
    `muster.checkpoint` or recovers in place, or this process has another owner."""
    global _store
    if _store is None:
        if script.session:
            script.session.reports_steps()
        member = _this_member()
        if member and member.world_size == (dist.get_world_size() if dist.is_initialized() else 1):
            _store = Store(owner, member)
    return _store if _store and _store.owner == owner and not HostStates.in_use else None


def peek(owner: str) -> Saved | None:
    """As `Store.load`, without a claim or a process group; only for unmanaged commands whose agent serves the store."""
    member = _this_member() if os.environ.get("TORCHELASTIC_USE_AGENT_STORE") == "True" else None
    return _saved(member, Loader(member, owner, StoreGather(member)).newest()) if member else None


def before_update() -> None:
    """Called ahead of every optimizer's step. A snapshot may still be copying the tensors that this step changes."""
    if _store:
        _store.before_update()


def settled_step() -> int:
    """Waits until the agent has the newest snapshot of this process, and returns its step; 0 without one."""
    return _store.settled_step() if _store else 0


def unclaimed() -> Choice | None:
    """The `Choice` for a training without snapshots. None if the job makes no snapshots, or they have another owner."""
    member = None if _store else _this_member()
    return member.choice if member else None


def _this_member() -> Member | None:
    global _member
    if _member is None and script.started_by_muster() and not HostStates.in_use and script.connected().welcome.get("snapshots"):
        _member = Member.of_this_process()
    return _member


def _saved(member: Member, loaded: Loaded | None) -> Saved | None:
    if loaded is None:
        return None
    member.whole = loaded.point
    muster_attempts.note_resumable()
    return Saved(loaded.note["step"], loaded.note["world_size"], loaded.files)


class Store:
    """All ranks call its methods together, on their training threads; `room` is the exception.

    meeting: for the owner's own questions to all ranks
    node, is_first_of_node: the ranks of a node have one agent, and the same folders
    foreign_step: after `load`, as in `Loader`
    """

    def __init__(self, owner: str, member: Member) -> None:
        self.owner, self.node, self.is_first_of_node = owner, member.node, member.is_first_of_node
        self._member, self.choice, self.foreign_step = member, member.choice, 0
        self._page = ControlPage(member.welcome["controlPage"])
        self.meeting = Meeting()
        self._allocated: int | None = None  # on the GPU, before the save that is due; None: that save has to block
        self._world_sizes: list[int] = []
        self._binding = ""
        self._reason, self._durable = "", True
        self._loaded = 0, 0  # the step and number of the loaded snapshot
        self._offset = 0  # from a step to the number of its snapshot, which only grows within a process
        self._newest = 0  # the number of the last save, or of the start
        self._asked = 0  # the number at the last `is_due`
        self._begun: int | None = None  # the number at which the current training began
        self._has_saved = self._has_met = self._has_estimated = self._stops = False
        self._only_prepares = False  # the save that is due only measures the files, to prepare the buffers
        self._every = self._size = self._total_size = self._savers = 0
        self._figures = Figures()
        self._steps_ns: collections.deque[int] = collections.deque(maxlen=RECENT_STEPS)
        self._since_ns = self._waited_ns = 0
        self._completing: Future[Any] | None = None  # the last save, unless it has failed

    @property
    def folder(self) -> Path:
        """A folder for small scratch files, in shared memory. It is removed with the run."""
        return self._scratch(0)

    def room(self, size: int) -> Path:
        """As `folder`, but on disk if memory has no room for so many bytes."""
        available = available_bytes()
        fits = leaves_room_for_loaders(self.folder, size) and (available is None or size + SPARED_BYTES <= available)
        return self._scratch(0 if fits else -1)

    def _scratch(self, place: int) -> Path:
        folder = Path(self._member.welcome["snapshots"][place], SCRATCH)
        folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        folder.mkdir(mode=0o700, exist_ok=True)
        return folder

    def load(self, of_any_size: bool = False) -> Saved | None:
        """The newest whole snapshot or checkpoint of an earlier start of this run. None once this process has saved.

        of_any_size: also accepts a state that is restricted to other world sizes"""
        loader = Loader(self._member, self.owner, gather, of_any_size)
        loaded = None if self._has_saved else loader.newest()
        self.foreign_step = loader.foreign_step
        if loaded:
            self._loaded = loaded.note["step"], loaded.point.number
            self._figures = Figures(*(loaded.note[name] for name in Figures._fields))
        return _saved(self._member, loaded)

    def say(self, line: str) -> None:
        """Shows a line once in a run."""
        if self._member.rank == 0:
            self._member.say(line)

    def leave_for_size(self, world_sizes: Sequence[int], reason: str) -> NoReturn:
        """The run waits for one of these numbers of ranks, which can load the state."""
        self._member.leave_for_size(self._loaded[1], world_sizes, reason)

    def skip(self, step: int, problem: str) -> None:
        """The snapshot that was due does not come."""
        self._has_met = self._only_prepares = False
        self._member.failed(step + self._offset, problem, self._durable)
        self._end_if_stopped(step, is_skipped=True)

    def begins(self, step: int, world_sizes: Sequence[int], reason: str, size: int = 0) -> None:
        """Training continues after this step.

        world_sizes: the sizes that later groups may have; empty: any
        reason: why only those sizes; a phrase that follows "because"
        size: this rank's estimated bytes, which time the first snapshot"""
        if self._has_saved:
            self._offset = max(0, self._newest - step)
        elif self._member.whole.generation == self._member.generation:  # of an earlier process of this rank's command
            self._offset = max(0, self._member.whole.number - step)
        else:
            self._offset = self._loaded[1] - self._loaded[0] if step >= self._loaded[0] else 0
        self._world_sizes, self._reason, self._size = sorted(world_sizes), reason, size
        self._meet()
        self._begun = self._newest = self._asked = step + self._offset
        self._announce(max(self._newest, self._member.start))  # the former state counts until there is a new snapshot
        self._since_ns = time.monotonic_ns()

    def bind_size(self, reason: str) -> None:
        """Called by all ranks before a save.

        reason: why only this world size can continue from the next snapshots; empty if that is no longer so"""
        has_changed, self._binding = reason != self._binding, reason
        if has_changed and self._begun is not None:
            self._announce(max(self._newest, self._member.start))

    def _sizes(self) -> tuple[list[int], str]:
        return ([self._member.world_size], self._binding) if self._binding else (self._world_sizes, self._reason)

    def _announce(self, number: int) -> None:
        self._member.announce(number, *self._sizes(), self._durable)

    def is_due(self, step: int, is_wanted: bool = False) -> bool:
        """After a step, or after several; all ranks get the same answer. Unless the caller follows a stop by itself, the answer is also
        true at the last step before a stop, and the process then ends in `save`. The first save of a large state may only prepare buffers.

        is_wanted: the caller saves this step in any case"""
        self._only_prepares, self._allocated = False, None
        if HostStates.in_use or self._begun is None:
            self.ends()
            return False
        started_ns, number = time.monotonic_ns(), step + self._offset
        passed, self._asked = range(min(self._asked, number - 1), number), number
        self._steps_ns.append((started_ns - self._since_ns) // len(passed))
        self._since_ns, self._has_met = started_ns, False
        self._stops = stop_points is not None and stop_points.reached()
        estimates = number == self._begun + estimate.STEPS and self._size >= LARGE_BYTES_MIN
        if not (self._stops or estimates or len(passed) > 1 or meets(number, self._every, self._newest)):
            return False
        self._meet()
        self._has_met = self._stops or number // self._every > passed.start // self._every
        if not (self._has_met or is_wanted or self._has_saved) and self._size >= LARGE_BYTES_MIN:
            on_gpu = torch.cuda.is_initialized()
            self._has_met = self._only_prepares = preparation.is_time(number - self._begun, -number % self._every, on_gpu)
        if self._has_met and not is_wanted and torch.cuda.is_initialized():  # a wanted snapshot must not be lost to a change
            self._allocated = torch.cuda.memory_allocated(_gpu())
        self._charge(time.monotonic_ns() - self._waited_ns)
        return self._has_met

    def _meet(self) -> None:
        """The wait in the meeting is not charged, since it is a wait for the slowest rank's step."""
        member, started_ns = self._member, time.monotonic_ns()
        lacks = not self._is_complete()
        self._waited_ns = time.monotonic_ns() - started_ns
        own = self._figures._replace(step_ns=statistics.median_low(self._steps_ns or [self._figures.step_ns]))
        some_lack, self._every, self._size, *figures = self.meeting.highest([lacks, 0 if member.rank else member.interval(), self._size, *own])
        self._figures = Figures(*figures)
        if self._completing and not some_lack:
            member.whole = Point(member.generation, self._completing.result()["step"])
        if self._steps_ns and self._size >= LARGE_BYTES_MIN and not self._has_estimated:
            self._has_estimated = True
            self._figures = self._figures._replace(cost_ns=self._figures.cost_ns or estimate.first_ns(self._size))
            member.client.estimate(member.generation, self._figures.cost_ns, self._figures.step_ns)

    def settled_step(self) -> int:
        return self._newest - self._offset if self._is_complete() else 0

    def _is_complete(self) -> bool:
        """Waits for the agent's answer to this rank's last save."""
        answer = self._completing.result() if self._completing else None
        if answer and answer.get("problem"):
            self._completing = None
            self._member.failed(answer["step"], answer["problem"], self._durable)
        return self._completing is not None

    def save(
        self,
        step: int,
        files: dict[str, Content],
        began_ns: int,
        last: bool = False,
        durable: bool = True,
        doubt: torch.Tensor | None = None,
    ) -> dict[str, torch.Tensor] | None:
        """Copies the files, and returns views of them that are valid until the next save. None if there was no room.

        began_ns: when the framework's save began, by `time.monotonic_ns`
        last: the rank is about to exit, so this waits until the snapshot is safe
        durable: False if the owner brings its files to storage itself; this then waits until the agent has them
        doubt: a boolean on the GPU; if it is true, the snapshot is skipped"""
        if HostStates.in_use:
            return None
        last, views = last or self._stops, None
        is_again = last and durable and self._has_saved and step + self._offset == self._newest
        self._prepare(step, sum(piece.numel() for pieces in files.values() for piece in pieces), durable)
        only_prepares, self._only_prepares = self._only_prepares, False
        gpu = self._concurrent_gpu(files) if durable and not last else None
        if only_prepares and durable and not last:
            self._member.snapshots.prepare(files, self._savers, gpu)
            self._charge(began_ns)
            return None
        persists = durable and last and self._member.stores_last()
        if not (is_again and self._member.whole == Point(self._member.generation, self._newest)):
            self._advance(step)
            views = self._write(step, files, began_ns, last, gpu, doubt)
        if (last or not durable) and not self._is_complete():
            views = None
        if persists and self._completing:
            self._member.persist(self._newest, self._total_size)
        if not last:  # the last save takes no time from training, because no step follows
            self._charge(began_ns)
        self._end_if_stopped(step)
        return views

    @property
    def may_stage(self) -> bool:
        """Whether the save that is due may be copied during the next step."""
        return self._allocated is not None

    def _concurrent_gpu(self, files: dict[str, Content]) -> torch.device | None:
        """The GPU that may copy these files during the next step. Pinned memory may still be receiving a copy from the GPU."""
        allocated, self._allocated = self._allocated, None
        if allocated is None or torch.cuda.memory_allocated(_gpu()) - allocated > TEMPORARY_BYTES_MAX:
            return None
        return None if any(piece.is_cpu and piece.is_pinned() for pieces in files.values() for piece in pieces) else _gpu()

    def before_update(self) -> None:
        if torch.cuda.is_initialized() and not torch.cuda.is_current_stream_capturing():
            self._member.snapshots.before_update()

    def _prepare(self, step: int, size: int, durable: bool) -> None:
        """Runs all collectives of a save."""
        is_news, self._durable = durable != self._durable, durable
        if self._begun is None:
            self.begins(step - 1, [], "")
        if not self._has_met:
            self._meet()
        if not self._has_saved:
            sizes = gather((self.node, size + SLACK_BYTES))
            self._savers = round(sum(each for node, each in sizes if node == self.node) / (size + SLACK_BYTES))
            self._size = max(each for _, each in sizes)
            self._total_size = sum(each - SLACK_BYTES for _, each in sizes)
            if is_news or self._newest < self._member.start:
                self._announce(self._newest)
        self._has_met, self._has_saved = False, True

    def _advance(self, step: int) -> None:
        self._newest = max(step + self._offset, self._newest + 1)
        self._completing = None

    def _write(
        self, step: int, files: dict[str, Content], began_ns: int, last: bool, gpu: torch.device | None, doubt: torch.Tensor | None
    ) -> dict[str, torch.Tensor] | None:
        member, stalled_ns = self._member, self._member.snapshots.stalled_ns() if gpu is not None else 0
        world_sizes, reason = self._sizes()
        sizes = {"world_size": member.world_size, "world_sizes": world_sizes, "reason": reason}
        note = {"owner": self.owner, "step": step, **sizes, **self._figures._asdict()}
        try:
            written = member.snapshots.write(self._newest, files, note, member.whole, self._savers, last, gpu, doubt)
        except OSError as problem:
            written = None
            member.failed(self._newest, str(problem), self._durable)
        cost_ns = max(1, time.monotonic_ns() - began_ns + self._waited_ns + stalled_ns - (written.setup_ns if written else 0))
        self._figures = self._figures._replace(cost_ns=cost_ns)
        if written is None:
            return None
        if self._durable:
            muster_attempts.note_resumable()
        self._completing = member.snapshots.complete(self._newest, written, cost_ns, self._figures.step_ns)
        return written.files

    def _charge(self, began_ns: int) -> None:
        """Charges the time since `began_ns` to the snapshots, and not to the step."""
        spent_ns = time.monotonic_ns() - began_ns
        self._since_ns += spent_ns
        budget.spent_ns[SNAPSHOTS] += spent_ns
        self._page.overhead(*budget.spent_ns[1:])

    def _end_if_stopped(self, step: int, is_skipped: bool = False) -> None:
        if self._stops and stop_points:
            (some_lack,) = highest([is_skipped or not self._is_complete()])
            stop_points.end(f"stopped after step {step}, {'without a snapshot of it' if some_lack else 'and took a snapshot of it'}")

    def ends(self) -> None:
        """Training has ended. Its last step gets no snapshot."""
        if stop_points:
            if self._stops:
                stop_points.end("stopped without a snapshot of this step")
            stop_points.leave()
        self._member.snapshots.release()
        with contextlib.suppress(OSError):
            self._is_complete()


def _gpu() -> torch.device:
    return torch.device("cuda", torch.cuda.current_device())
