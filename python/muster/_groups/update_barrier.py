"""When ranks hold shards of one state, or are on several hosts, all of them update or none does, even if a
peer dies in between."""

from __future__ import annotations

import fcntl
import mmap
import os
import struct
import time

import torch
import torch.distributed as dist

from .._agent.agent import Agent
from .._tensors.host_memory import await_room
from . import completion
from .host_barrier import HostBarrier

DECISION = struct.Struct("<q?")  # newest step, and whether it is updated
BARRIER_OFFSET = 16  # after the decision
DOUBT_SECONDS = 0.5
RETRY_SECONDS = 0.001
DECIDING, VOTING = 0, 1  # the bytes of the file that are locked for deciding and for voting


class Agreement:
    """Before its first update of a step a rank waits until all ranks have their gradients. A rank that loses a peer while it
    waits cannot know whether the others have passed; so the first rank of a host to continue, or to give up, decides for
    the whole host. Once one rank has passed, the gradients of all ranks are complete.

    local_ranks: the world size, if all ranks are on this host
    asked: the newest step that other ranks may have updated because this rank asked for it

    Ranks of other hosts may have decided otherwise; then a later group finds no step of which all shards
    survive, and resumes from a snapshot.
    """

    def __init__(self, agent: Agent, generation: int, local_ranks: int = 0) -> None:
        self._agent = agent
        self._generation = generation
        self._path = os.path.join(agent.folder, f"updated-{generation}")
        await_room(agent.folder, lambda: agent.over(generation))
        self._file = os.open(self._path, os.O_CREAT | os.O_RDWR, 0o600)
        os.posix_fallocate(self._file, 0, mmap.PAGESIZE)  # so that no update depends on room in shared memory
        self._barrier = HostBarrier(self._file, BARRIER_OFFSET, local_ranks) if local_ranks else None
        self.asked = self._asked_before = 0
        self._is_voting = False

    def reach(self, step: int) -> None:
        """Raises an error of the group when no rank of this host is to update in this step. This rank's gradients
        must have arrived."""
        self.asked = step
        try:
            if dist.get_backend() == "nccl":
                completion.confirm()
            elif not (self._barrier and self._barrier.passes()):
                dist.all_reduce(torch.ones(1))
        except RuntimeError:
            if not self.goes_on_anyway():
                raise
        else:
            self.goes_on()

    def votes(self, step: int) -> None:
        """Called instead of `reach`, ahead of a ballot. This rank's GPU may update from now on, before the host knows of the update."""
        self._asked_before, self.asked, self._is_voting = self.asked, step, True
        fcntl.lockf(self._file, fcntl.LOCK_SH, 1, VOTING)

    def withdraws(self) -> None:
        """The ballot has a veto, so no rank holds the step."""
        self.asked = self._asked_before
        self._has_voted()

    def goes_on(self) -> None:
        """All ranks have their gradients. Raises an error of the group if another rank of this host has given up."""
        updates = self._decided(self.asked, True)
        self._has_voted()
        if not updates:
            raise RuntimeError(f"connection closed by peer: another rank has rolled back step {self.asked}")

    def goes_on_anyway(self) -> bool:
        """A peer was lost during the agreement. Returns whether another rank of this host has seen the agreement succeed."""
        self._has_voted()
        self._agent.wait_for_end(self._generation, DOUBT_SECONDS)  # lets the ranks that have passed decide first
        deadline = time.monotonic() + DOUBT_SECONDS  # a blocking lock would wait for a rank that hangs
        while self._others_vote() and time.monotonic() < deadline:
            time.sleep(RETRY_SECONDS)
        return self._decided(self.asked, False)

    def _has_voted(self) -> None:
        if self._is_voting:
            self._is_voting = False
            fcntl.lockf(self._file, fcntl.LOCK_UN, 1, VOTING)

    def _others_vote(self) -> bool:
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, VOTING)
        except OSError:
            return True
        fcntl.lockf(self._file, fcntl.LOCK_UN, 1, VOTING)
        return False

    def _decided(self, step: int, updates: bool) -> bool:
        """Whether this step is updated; the first rank to ask decides. A `lockf` lock ends with its process,
        also when data loaders that it has forked live on."""
        fcntl.lockf(self._file, fcntl.LOCK_EX, 1, DECIDING)
        try:
            stored = os.pread(self._file, DECISION.size, 0)
            newest, decision = DECISION.unpack(stored) if stored else (0, False)
            if newest >= step:  # a rank at a later step has updated in this step
                return bool(decision) or newest > step
            os.pwrite(self._file, DECISION.pack(step, updates), 0)
            return updates
        finally:
            fcntl.lockf(self._file, fcntl.LOCK_UN, 1, DECIDING)

    def close(self) -> None:
        """Called when the group ends."""
        os.close(self._file)
        if os.path.exists(self._path):
            try:
                os.unlink(self._path)
            except FileNotFoundError:
                pass  # another rank was first
