"""Receives a saved state from the agent, through the few ring slots of shared memory that the Java class Ring fills.

Each parcel is copied once, into the tensor that will train where the caller has such a tensor.
"""

from __future__ import annotations

import contextlib
import json
import math
import mmap
import os
import select
import socket
import struct
import tempfile
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from typing import Any

import torch

from .._tensors.host_memory import available_bytes
from .._tensors.memory import prefer_huge_pages
from .._tensors.tensors import DTYPES, LENGTH, SPARED_BYTES, as_bytes
from .buffers import LARGE_BYTES_MIN

PARCEL = struct.Struct("<6q")  # ring slot, tensor, offset in the tensor, bytes of a run, runs, distance between runs
POLL_SECONDS = 0.1
PASSING = "muster."  # begins the names of files and records, which are dropped once they are loaded


class Ring:
    """One request. The agent connects once for each attempt, or never if it finds no such state.

    live: by name, tensors that may be overwritten before the whole state is known to be sound
    disk: a folder for files and records that the host's memory has no room for
    """

    def __init__(self, folder: str, live: Mapping[str, torch.Tensor], disk: str | None, gives_up: Callable[[], bool]) -> None:
        self.path = os.path.join(folder, f"ring-{os.urandom(6).hex()}")
        self._live, self._disk, self._gives_up = live, disk, gives_up
        self._tensors: dict[str, torch.Tensor] = {}
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(self.path)
        self._listener.listen()

    def close(self) -> None:
        self._listener.close()
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.path)

    def receive(self, answer: Future[Any]) -> dict[str, torch.Tensor]:
        """Returns the tensors by name, or raises OSError.

        answer: the answer to the request that has named `path`"""
        answer.add_done_callback(lambda _: self._wake())
        while self._has_data(self._listener, answer.done) and not answer.done():
            with self._listener.accept()[0] as agent, contextlib.suppress(ConnectionError):  # the answer names the cause
                self._serve(agent)
        if answer.result()["problem"]:
            raise OSError(answer.result()["problem"])
        tensors, self._tensors, self._live = self._tensors, {}, {}  # the answer's callback keeps this object alive
        return tensors

    def _wake(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)

    def _has_data(self, source: socket.socket, is_over: Callable[[], bool] = lambda: False) -> bool:
        """Waits until the socket can be read, or the wait is over."""
        poll = select.poll()
        poll.register(source, select.POLLIN)
        while not self._gives_up():
            if poll.poll(POLL_SECONDS * 1000):
                return True
            if is_over():
                return False
        raise OSError("the group ended")

    def _read(self, agent: socket.socket, size: int) -> bytearray:
        received = bytearray()
        while len(received) < size and self._has_data(agent):
            piece = agent.recv(size - len(received))
            if not piece:
                raise ConnectionResetError
            received += piece
        return received

    def _serve(self, agent: socket.socket) -> None:
        """Copies parcels until the connection ends."""
        table = json.loads(self._read(agent, LENGTH.unpack(self._read(agent, LENGTH.size))[0]))
        with open(table["file"], "r+b") as file:
            slots = torch.frombuffer(mmap.mmap(file.fileno(), 0), dtype=torch.uint8).view(table["slots"], -1).unbind()
        self._tensors = {}  # of a former attempt
        self._tensors = self._places({name: (DTYPES[kind], tuple(shape)) for name, kind, shape in table["tensors"]})
        targets = [as_bytes(tensor) for tensor in self._tensors.values()]
        agent.sendall(bytes([0, *range(len(slots))]), socket.MSG_NOSIGNAL)
        while True:
            slot, number, offset, run_bytes, runs, stride = PARCEL.unpack(self._read(agent, PARCEL.size))
            target = targets[number].as_strided((runs, run_bytes), (stride or run_bytes, 1), targets[number].storage_offset() + offset)
            target.copy_(slots[slot][: runs * run_bytes].view(runs, run_bytes))
            agent.send(bytes([slot]), socket.MSG_NOSIGNAL)

    def _places(self, kinds: dict[str, tuple[torch.dtype, tuple[int, ...]]]) -> dict[str, torch.Tensor]:
        places = {name: each for name, each in self._live.items() if kinds.get(name) == (each.dtype, each.shape) and each.is_contiguous()}
        passing = {name: math.prod(shape) for name, (kind, shape) in kinds.items() if name.startswith(PASSING) and kind == torch.uint8}
        if self._disk and not _fits(sum(passing.values())):
            places.update({name: _on_disk(self._disk, size).view(kinds[name][1]) for name, size in passing.items() if size})
        places = {name: places[name] if name in places else torch.empty(shape, dtype=kind, device="cpu") for name, (kind, shape) in kinds.items()}
        for tensor in places.values():
            prefer_huge_pages(tensor)
        return places


def _fits(size: int) -> bool:
    """The other ranks of the host ask for as much at the same time."""
    available = available_bytes() if size > LARGE_BYTES_MIN else None
    return available is None or size * int(os.environ.get("LOCAL_WORLD_SIZE", "1")) + SPARED_BYTES <= available


def _on_disk(folder: str, size: int) -> torch.Tensor:
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryFile(dir=folder) as file:
        os.posix_fallocate(file.fileno(), 0, size)  # a write without room would end the process
        return torch.frombuffer(mmap.mmap(file.fileno(), size), dtype=torch.uint8)
