"""Ranks that hold parts of one state, or are on several hosts, update all of them or none, also when a
peer dies in between."""

from __future__ import annotations

import fcntl
import os
import struct

import torch
import torch.distributed as dist

from .._agent.agent import Agent
from . import completion

DECISION = struct.Struct("<q?")  # newest step, and whether it is updated
DOUBT_SECONDS = 0.5


class Agreement:
    """Before its first update of a step a rank waits until all have their gradients. Whoever loses a
    peer while it waits may have the others behind it or not; so the first rank of a host to go on, or
    to give up, decides for all of it. Gradients that one has seen all of are good.

    asked: newest step that others may have updated since this rank asked for it; no later one

    Ranks of other hosts may have decided otherwise; then a later group finds no step of which all parts
    live, and begins with a snapshot.
    """

    def __init__(self, agent: Agent, generation: int) -> None:
        self._agent = agent
        self._generation = generation
        self._path = os.path.join(agent.folder, f"updated-{generation}")
        self._file = os.open(self._path, os.O_CREAT | os.O_RDWR, 0o600)
        self.asked = 0

    def reach(self, step: int) -> None:
        """Raises an error of the group when no rank of this host is to update in this step. This rank's gradients
        must have arrived."""
        self.asked = step
        try:
            if dist.get_backend() == "nccl":
                completion.confirm()
            else:
                dist.all_reduce(torch.ones(1))
        except RuntimeError:
            self._agent.wait_for_end(self._generation, DOUBT_SECONDS)  # others are quicker to go on
            if not self._decided(step, False):
                raise
        else:
            if not self._decided(step, True):
                raise RuntimeError(f"connection closed by peer: another rank has rolled back step {step}")

    def _decided(self, step: int, updates: bool) -> bool:
        """Whether this step is updated; who asks first decides. A lock of this kind ends with its process,
        also when loaders that it has forked live on."""
        fcntl.lockf(self._file, fcntl.LOCK_EX)
        try:
            told = os.pread(self._file, DECISION.size, 0)
            newest, decision = DECISION.unpack(told) if told else (0, False)
            if newest >= step:  # who is at a later one has updated in this one
                return bool(decision) or newest > step
            os.pwrite(self._file, DECISION.pack(step, updates), 0)
            return updates
        finally:
            fcntl.lockf(self._file, fcntl.LOCK_UN)

    def close(self) -> None:
        """With the group."""
        os.close(self._file)
        if os.path.exists(self._path):
            try:
                os.unlink(self._path)
            except FileNotFoundError:
                pass  # another rank was first
