"""The files of one rank in its agent's snapshots: a tensor of bytes for each file, and one with a note about the save."""

from __future__ import annotations

import ctypes
import json
import time
from collections.abc import Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

import torch

from .._tensors.parts import Part
from .buffers import Buffer
from .client import Client, Point
from .preparation import buffer_bytes

FILE, NOTE = "muster.file.", "muster.files."  # as in the Java class SavedFiles
MISMATCH = "[mismatch]"  # as in the Java class RestoreProblem
GONE = "not in the memory of this host"  # as in the Java class StateDesk


class NoFilesError(OSError):
    """The saved state is of another kind."""


class Written(NamedTuple):
    """A snapshot that the agent has yet to complete.

    files: views of the buffer
    setup_ns: spent on a new buffer, which says nothing about the next snapshot
    """

    buffer: Buffer
    files: dict[str, torch.Tensor]
    on_gpu: bool
    setup_ns: int


class Snapshots:
    """The snapshots of one rank in one generation. Its methods raise OSError."""

    def __init__(self, client: Client, generation: int, rank: int, world_size: int) -> None:
        self._client, self._generation, self._rank, self._world_size = client, generation, rank, world_size
        self._can_register = True

    def read(self, point: Point, notes_of: Sequence[int], files_of: Sequence[int]) -> tuple[list[Any], dict[str, torch.Tensor]]:
        """The notes and files of those of these ranks that this node can read. Of two files with one path, the lower rank's."""
        prefixes = [*map(_note_of, notes_of), *(f"{FILE}{rank}/" for rank in files_of)]
        try:
            found = self._client.recall(self._generation, point, prefixes=prefixes)
        except OSError as problem:
            if MISMATCH in str(problem):
                raise NoFilesError(str(problem)) from None
            raise
        notes = [json.loads(bytes(found.pop(name).tolist())) for name in map(_note_of, notes_of) if name in found]
        names = sorted(found, key=lambda name: -int(name[len(FILE) :].partition("/")[0]))
        return notes, {name.partition("/")[2]: found[name] for name in names}

    def prepare(self, files: dict[str, list[torch.Tensor]], savers: int) -> None:
        """Has buffers for files like these made in the background."""
        size = buffer_bytes(sum(piece.numel() for piece in pieces) for pieces in files.values())
        gpu = next((piece.device for pieces in files.values() for piece in pieces if piece.is_cuda), None)
        self._client.prepare(gpu, generation=self._generation, bytes=size, savers=savers, hasReplicas=False, keepFreeBytes=0)

    def write(self, number: int, files: dict[str, list[torch.Tensor]], note: Any, keeps: Point, savers: int, waits: bool) -> Written | None:
        """None: all buffers are being read.

        keeps: the newest snapshot that all ranks have, which is not overwritten
        savers: the bytes of this node's ranks, as a multiple of this one's
        waits: for a buffer"""
        contents = {f"{FILE}{self._rank}/{path}": pieces for path, pieces in files.items()}
        contents[_note_of(self._rank)] = [torch.frombuffer(bytearray(json.dumps(note).encode()), dtype=torch.uint8)]
        sizes = {name: sum(piece.numel() for piece in pieces) for name, pieces in contents.items()}
        # As a `Part`, since the agent takes any other tensor for one that all ranks have.
        shapes = {name: Part(torch.empty(size, dtype=torch.uint8, device="meta"), [size], [0]) for name, size in sizes.items()}
        gpus = {piece.device for pieces in files.values() for piece in pieces if piece.is_cuda}
        point: dict[str, Any] = {"generation": self._generation, "step": number, "shard": self._rank, "shards": self._world_size}
        kept = [keeps.generation, keeps.number]
        reserved = self._client.reserve(shapes, **point, savers=savers, hasReplicas=False, onGpu=bool(gpus), last=waits, keeps=kept)
        if not reserved:
            return None
        setup_ns = reserved.setup_ns + (self._register(reserved.buffer) if gpus else 0)
        rooms = reserved.buffer.views(shapes)
        for name, pieces in contents.items():
            _join(pieces, rooms[name])
        for gpu in gpus:
            torch.cuda.current_stream(gpu).synchronize()
        return Written(reserved.buffer, {path: rooms[name] for path, name in zip(files, contents)}, bool(gpus), setup_ns)

    def _register(self, buffer: Buffer) -> int:
        """Returns the nanoseconds that it took."""
        started_ns = time.monotonic_ns()
        try:
            if self._can_register:
                buffer.register()
        except RuntimeError:  # the driver then copies through a buffer of its own
            self._can_register = False
        return time.monotonic_ns() - started_ns

    def complete(self, number: int, written: Written, cost_ns: int, step_ns: int) -> Future[Any]:
        """The agent adds checksums while training continues."""
        costs = {"blockedNs": cost_ns, "stepNs": step_ns, "onGpu": written.on_gpu}
        return self._client.complete(written.buffer, generation=self._generation, step=number, **costs)


def _note_of(rank: int) -> str:
    return f"{NOTE}{rank}.json"


def _join(pieces: list[torch.Tensor], room: torch.Tensor) -> None:
    """`copy_` takes longer than `memmove`, for large pieces and for small ones."""
    address, at = room.data_ptr(), 0
    for piece in pieces:
        size = piece.numel()
        if piece.device.type == "cpu" and piece.is_contiguous():
            ctypes.memmove(address + at, piece.data_ptr(), size)
        else:
            room[at : at + size].copy_(piece, non_blocking=piece.is_cuda)
        at += size
