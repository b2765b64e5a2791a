"""The files of one rank in its agent's snapshots: a tensor of bytes for each file, and a tensor with a note about the save."""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import functools
import json
import threading
import time
from collections.abc import Hashable, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

import torch

from .._agent import nccl
from .._groups import completion
from .._tensors import captures
from .._tensors.parts import Part
from .buffers import Buffer
from .client import Client, Point
from .preparation import buffer_bytes
from .staging import Staging
from .steadiness import Steadiness

FILE, NOTE = "muster.file.", "muster.files."  # as in the Java class SavedFiles
MISMATCH = "[mismatch]"  # as in the Java class RestoreProblem
GONE = "not in the memory of this host"  # as in the Java class Recalls
CHANGED = "the script has changed a tensor at an unexpected time, which the next snapshots allow for"
EXIT_SECONDS = 5  # for which a failing script's exit waits for its last copy, which a collective may block


class NoFilesError(OSError):
    """The saved state is of another kind."""


class Written(NamedTuple):
    """A snapshot that the agent has yet to complete.

    files: views of the buffer
    is_under_way: the GPU has yet to fill the views
    setup_ns: the time spent on a new buffer, which says nothing about the next snapshot
    """

    files: dict[str, torch.Tensor]
    on_gpu: bool
    is_under_way: bool
    setup_ns: int


class Snapshots:
    """The snapshots of one rank in one generation. Its methods raise OSError."""

    def __init__(self, client: Client, generation: int, rank: int, world_size: int) -> None:
        self._client, self._generation, self._rank, self._world_size = client, generation, rank, world_size
        self._can_register = True
        self._staging, self._steadiness = Staging(), Steadiness()
        self._finishing: threading.Thread | None = None

    def read(self, point: Point, notes_of: Sequence[int], files_of: Sequence[int]) -> tuple[list[Any], dict[str, torch.Tensor]]:
        """The notes and files of these ranks, as far as this node can read them. If two files have one path, the lower rank's wins."""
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

    def prepare(self, files: dict[str, list[torch.Tensor]], savers: int, gpu: torch.device | None = None) -> None:
        """Has buffers for files like these made in the background.

        gpu: as in `write`"""
        size = buffer_bytes(sum(piece.numel() for piece in pieces) for pieces in files.values())
        holder = next((piece.device for pieces in files.values() for piece in pieces if piece.is_cuda), None)
        self._client.prepare(holder, generation=self._generation, bytes=size, savers=savers, hasReplicas=False, keepFreeBytes=0)
        self._steadiness.watch(_on_gpu(files, gpu))

    def write(
        self,
        number: int,
        files: dict[str, list[torch.Tensor]],
        note: Any,
        keeps: Point,
        savers: int,
        waits: bool,
        gpu: torch.device | None = None,
        doubt: torch.Tensor | None = None,
    ) -> Written | None:
        """Returns None if all buffers are being read.

        keeps: the newest snapshot that all ranks have, which is not overwritten
        savers: the bytes of this node's ranks, as a multiple of this rank's
        waits: wait for a free buffer
        gpu: the GPU that may copy during the next step, until `before_update`
        doubt: a boolean on that GPU, which is true if the files are incomplete"""
        names = {path: f"{FILE}{self._rank}/{path}" for path in files}
        contents = {names[path]: pieces for path, pieces in files.items()}
        contents[_note_of(self._rank)] = [torch.frombuffer(bytearray(json.dumps(note).encode()), dtype=torch.uint8)]
        sizes = {name: sum(piece.numel() for piece in pieces) for name, pieces in contents.items()}
        # As a `Part`, since the agent takes any other tensor for replicated.
        shapes = {name: Part(torch.empty(size, dtype=torch.uint8, device="meta"), [size], [0]) for name, size in sizes.items()}
        gpus = {piece.device for pieces in files.values() for piece in pieces if piece.is_cuda}
        point: dict[str, Any] = {"generation": self._generation, "step": number, "shard": self._rank, "shards": self._world_size}
        kept = [keeps.generation, keeps.number]
        reserved = self._client.reserve(
            shapes, gpu=next(iter(gpus), None), **point, savers=savers, hasReplicas=False, onGpu=bool(gpus), last=waits, keeps=kept
        )
        if not reserved:
            return None
        setup_ns = reserved.setup_ns + (self._register(reserved.buffer) if gpus else 0)
        rooms = reserved.buffer.views(shapes)
        views = {path: rooms[name] for path, name in names.items()}
        _join(contents[_note_of(self._rank)], rooms[_note_of(self._rank)])
        # Without a piece on the GPU, this rank still has to see its collectives succeed before its part counts.
        can_stage = gpus == {gpu} and reserved.buffer.is_registered if gpus else bool(nccl.backends())
        is_under_way = gpu is not None and can_stage and self._begin(files, views, gpu, doubt)
        if not is_under_way:
            completion.arrived()
            if doubt is not None and doubt:
                raise OSError(CHANGED)
            for path, pieces in files.items():
                _join(pieces, views[path])
            for each in gpus:
                torch.cuda.current_stream(each).synchronize()
        return Written(views, bool(gpus), is_under_way, setup_ns)

    def _begin(self, files: dict[str, list[torch.Tensor]], views: dict[str, torch.Tensor], gpu: torch.device, doubt: torch.Tensor | None) -> bool:
        """Returns False if the GPU has no room for a batch."""
        pieces, rooms = _on_gpu(files, gpu), {}
        for path, own in files.items():
            for number, room in enumerate(views[path].split([len(piece) for piece in own]) if own else ()):
                if own[number].is_cuda:
                    rooms[path, number, len(room)] = room
                else:
                    _join([own[number]], room)
        try:
            self._staging.begin(pieces, self._steadiness.steady(), rooms, gpu, doubt)
            self._steadiness.watch(pieces)
        except torch.cuda.OutOfMemoryError:
            torch.cuda.synchronize(gpu)
            return False
        return True

    def before_update(self) -> None:
        """An optimizer is about to queue its kernels."""
        self._staging.hold_update()
        with contextlib.suppress(torch.cuda.OutOfMemoryError):  # the watched pieces then count as changing
            self._steadiness.compare()

    def stalled_ns(self) -> int:
        """The time that the last copy has cost on the GPU, which the host has not seen."""
        return self._staging.stalled_ns()

    def release(self) -> None:
        """Training has ended."""
        self._steadiness.forget()

    def _register(self, buffer: Buffer) -> int:
        """Returns the nanoseconds that the registration took."""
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
        hand_over = functools.partial(self._client.complete, generation=self._generation, step=number, **costs)
        if not written.is_under_way:
            return hand_over()
        answer: Future[Any] = Future()

        def finish() -> None:
            try:
                is_whole = self._staging.finish()
                completion.require_alive()  # an aborted collective leaves garbage, also on other ranks
                answer.set_result(hand_over().result() if is_whole else {"step": number, "problem": CHANGED})
            except Exception as problem:  # noqa: BLE001 - the training's thread waits for the answer
                answer.set_result({"step": number, "problem": str(problem)})

        if not self._finishing:
            atexit.register(self._await_last_copy)
        self._finishing = threading.Thread(target=finish, daemon=True, name="muster-snapshot")
        captures.start(self._finishing)
        return answer

    def _await_last_copy(self) -> None:
        if self._finishing:
            self._finishing.join(EXIT_SECONDS)


def _on_gpu(files: dict[str, list[torch.Tensor]], gpu: torch.device | None) -> dict[Hashable, torch.Tensor]:
    """The pieces on this GPU, by their place in a file, which stays the same from one snapshot to the next."""
    return {(path, number, len(piece)): piece for path, own in files.items() for number, piece in enumerate(own) if piece.device == gpu}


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
