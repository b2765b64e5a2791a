"""Lets the ranks of a node write one snapshot of a replicated state in parallel.

The rank that saves assigns *stripes* of its buffer to the other ranks. Stripes have only tensors that all ranks have compared in
this step. The plan, and the newest step that each rank has written, are in a file. A rank locks its place in that file for as long as
it may write, so a buffer is never completed or used again while a rank can still change it.
"""

from __future__ import annotations

import contextlib
import fcntl
import mmap
import os
import pickle
import struct
import time
from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

import torch

from .._tensors.memory import is_same, size_of
from .._tensors.tensors import tensors_of
from .buffers import Buffer, Buffers

NUMBER = struct.Struct("<q")
TENSOR_BYTES_MIN = 64 << 10
MAPPED_UNIT_BYTES = 16 << 20  # so that a stripe stays within its mapping while the pickled part of the state grows
POLL_SECONDS = 0.001


class Stripe(NamedTuple):
    """region: the part of the buffer to map, with the fields of the agent's answer
    tensors: by name in the snapshot, the key among the replicated tensors and the offset from the buffer's first tensor
    """

    step: int
    region: dict[str, Any]
    tensors: dict[str, tuple[Hashable, int]]

    def places(self, memory: mmap.mmap, at: int, tensors: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
        """As `Layout.places`."""
        return {
            name: torch.frombuffer(memory, dtype=each.dtype, count=each.numel(), offset=at + self.tensors[name][1]).view(each.shape)
            for name, each in tensors.items()
        }

    def open(self, buffers: Buffers, replicated: dict[Any, torch.Tensor]) -> tuple[Buffer, dict[str, torch.Tensor]]:
        """The mapped stripe, and what this rank writes into it."""
        return buffers.open(self.region, self)[0], {name: replicated[key].detach() for name, (key, _) in self.tensors.items()}


class Stripes:
    """One rank's part in the striped snapshots of one group. All ranks make it together, and then each calls either `assign` or
    `receive` for each snapshot.

    barrier: waits for all ranks
    """

    def __init__(self, folder: str, form: dict[str, Any], barrier: Callable[[], None]) -> None:
        node = os.environ.get("MUSTER_WORKER", "").rpartition("/")[0]
        self._path = os.path.join(folder, f"stripes-{node}-{form['generation']}")
        self._rank, self._barrier, hosts = form["rank"], barrier, form["hostOf"]
        self._neighbors = [rank for rank, host in enumerate(hosts) if host == hosts[self._rank] and rank != self._rank]
        self._plan_at = NUMBER.size * len(hosts)
        self._assigned: dict[int, Stripe] = {}  # by rank, until they are written
        self._file = -1
        try:
            self._file = os.open(self._path, os.O_CREAT | os.O_RDWR | os.O_TRUNC, 0o600)
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, self._rank)
        except OSError:
            self.resign()

    def assign(self, step: int, buffer: Buffer, found: dict[str, Any], replicated: dict[Any, torch.Tensor]) -> set[str]:
        """Returns the names of the tensors that other ranks write."""
        writers = list(filter(self._may_write, self._neighbors)) if self._file >= 0 else []
        plan = _plan(step, buffer, tensors_of(found), replicated, writers)
        content = pickle.dumps(plan)
        with contextlib.suppress(OSError):  # this rank then writes all
            os.pwrite(self._file, NUMBER.pack(0), self._plan_at)
            if os.pwrite(self._file, content, self._plan_at + NUMBER.size) == len(content):
                os.pwrite(self._file, NUMBER.pack(len(content)), self._plan_at)
                self._assigned = plan
        self._barrier()
        return {name for stripe in self._assigned.values() for name in stripe.tensors}

    def receive(self, step: int) -> Stripe | None:
        """If it returns one, `written` or `resign` must follow."""
        self._barrier()
        size = self._number_at(self._plan_at) if self._file >= 0 else 0
        stripe: Stripe | None = pickle.loads(os.pread(self._file, size, self._plan_at + NUMBER.size)).get(self._rank) if size else None
        return stripe if stripe and stripe.step == step else None

    def written(self, stripe: Stripe) -> None:
        os.pwrite(self._file, NUMBER.pack(stripe.step), NUMBER.size * self._rank)

    def resign(self) -> None:
        """This rank writes no further stripe."""
        file, self._file = self._file, -1
        if file >= 0:
            os.close(file)

    def await_writers(self) -> list[str]:
        """Returns the names of the tensors whose rank has died or resigned before it had written them."""
        missing: list[str] = []
        for rank, stripe in self._assigned.items():
            # A blocking lock on the snapshot's thread could look like a deadlock to the kernel, which knows only processes.
            while self._number_at(NUMBER.size * rank) != stripe.step and self._may_write(rank):
                time.sleep(POLL_SECONDS)
            if self._number_at(NUMBER.size * rank) != stripe.step:
                missing += stripe.tensors
        self._assigned = {}
        return missing

    def close(self) -> None:
        self.await_writers()
        self.resign()
        with contextlib.suppress(OSError):
            os.unlink(self._path)

    def _number_at(self, offset: int) -> int:
        return int.from_bytes(os.pread(self._file, NUMBER.size, offset), "little")

    def _may_write(self, rank: int) -> bool:
        try:
            fcntl.lockf(self._file, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, rank)
        except (BlockingIOError, PermissionError):
            return True
        fcntl.lockf(self._file, fcntl.LOCK_UN, 1, rank)
        return False


def _plan(
    step: int, buffer: Buffer, tensors: dict[str, torch.Tensor], replicated: dict[Any, torch.Tensor], writers: list[int]
) -> dict[int, Stripe]:
    """Stripes of about the same size, by rank. The first is left to the rank that saves."""
    by_address = {each.data_ptr(): key for key, each in replicated.items() if size_of(each) >= TENSOR_BYTES_MIN}
    offsets = buffer.layout.offsets
    addresses = {name: tensors[name].data_ptr() for name in offsets if type(tensors[name]) is torch.Tensor}
    keys = {name: by_address[address] for name, address in addresses.items() if address in by_address}
    sizes = {name: size_of(tensors[name]) for name, key in keys.items() if is_same(tensors[name], replicated[key])}
    shares: list[list[str]] = [[] for _ in range(len(writers) + 1)]
    total, before = sum(sizes.values()), 0
    for name, size in sizes.items():
        shares[(before + size // 2) * len(shares) // total].append(name)
        before += size
    plan = {}
    for rank, names in zip(writers, shares[1:]):
        if names:
            region = _region(buffer.reserved, offsets[names[0]], offsets[names[-1]] + sizes[names[-1]])
            plan[rank] = Stripe(step, region, {name: (keys[name], offsets[name]) for name in names})
    return plan


def _region(reserved: dict[str, Any], begin: int, end: int) -> dict[str, Any]:
    first = reserved["dataOffset"]
    begin, end = first + begin, first + end
    begin, end = begin - begin % MAPPED_UNIT_BYTES, min(reserved["bytes"], end + -end % MAPPED_UNIT_BYTES)
    return {"file": reserved["file"], "offset": reserved["offset"] + begin, "bytes": end - begin, "dataOffset": first - begin}
