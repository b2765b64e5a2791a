"""A rank's conversation with its agent about snapshots: buffers, their completion, storage, and loading.

The client's users choose a snapshot's content: `saver` the state that recovers in place, `hoststates` the state of
`muster.checkpoint`, and `store` a framework's files.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

import torch

from .._agent.connection import Connection
from .._tensors.host_memory import await_room
from .._tensors.tensors import TensorFile, remove
from .buffers import Buffer, Buffers
from .preparation import Preparation
from .ring import Ring

MEMORY, STORAGE = "memory", "storage"
SCRATCH = "files"  # in both folders of the snapshots; the Java class Checkpoints removes it
BETWEEN_TRIES_SECONDS = 0.3
RESERVE_SECONDS = 0.5  # for which a buffer is still awaited after its group has ended
STOPPING = "the worker is stopping"


def never() -> bool:
    return False


def _address(gpu: torch.device | None) -> str | None:
    """The GPU's address on the PCI bus, by which the agent finds its NUMA node. PyTorch reports the address from 2.8 on."""
    device: Any = gpu and torch.cuda.get_device_properties(gpu)
    return f"{device.pci_domain_id:04x}:{device.pci_bus_id:02x}:{device.pci_device_id:02x}.0" if hasattr(device, "pci_bus_id") else None


def disk_of(welcome: dict[str, Any]) -> str | None:
    """The folder for states for which shared memory has no room; None if there is no such folder."""
    return (welcome.get("snapshots") or [None])[-1]


def scratch_on_disk(welcome: dict[str, Any]) -> str | None:
    """A folder whose files last as long as the agent."""
    disk = disk_of(welcome)
    return disk and f"{disk}/{SCRATCH}"


class Point(NamedTuple):
    """A saved state.

    generation: the generation that has saved the state
    number: the state's step for the agent, which counts on through the trainings of a script
    """

    generation: int
    number: int
    place: str = MEMORY

    @staticmethod
    def of(form: dict[str, Any]) -> Point | None:
        """The state that the master has chosen for a group."""
        return Point(form["restoreGeneration"], form["startStep"], form["restoreFrom"]) if form.get("restoreFrom") else None


class Reserved(NamedTuple):
    """setup_ns: the time spent on a new buffer, which says nothing about the next snapshot"""

    buffer: Buffer
    setup_ns: int


class Client:
    """A state is written into a buffer from `reserve`, and `complete` then makes it a snapshot. Methods raise OSError. Methods that
    wait take `gives_up`, which is asked whenever the agent has sent a message.
    """

    has_files = False  # this process has told its agent that the master is to time its snapshots

    def __init__(self, agent: Connection) -> None:
        self._link, self._requests, self._disk = agent.link, agent.requests, disk_of(agent.welcome)
        self._path = agent.welcome["controlPage"] + ".state"
        self._file = TensorFile(self._path, self._disk)
        self.buffers = Buffers(self._disk)
        self._preparation = Preparation(self.buffers)
        self._is_held = False
        self._kept: Future[Any] | None = None  # the answer to the newest `complete`

    # ---- reports by which the master paces snapshots

    def announce(self, generation: int, number: int, world_sizes: Sequence[int] | None, reason: str, durable: bool) -> None:
        """The snapshots after this number are a framework's files.

        world_sizes: the sizes that can load these snapshots; empty: any; None: as before
        durable: whether the master times and stores them; it copies them to other hosts in any case"""
        Client.has_files = durable
        sizes = None if world_sizes is None else list(world_sizes)
        self._link.send("savesFiles", generation=generation, step=number, worldSizes=sizes, reason=reason, durable=durable)

    def estimate(self, generation: int, blocked_ns: int, step_ns: int) -> None:
        """Reports the expected cost of the first snapshot."""
        self._link.send("estimate", generation=generation, blockedNs=blocked_ns, stepNs=step_ns)

    def failed(self, generation: int, number: int, problem: str) -> None:
        """A snapshot that was due does not come."""
        self._link.send("saveFailed", generation=generation, step=number, problem=problem)

    # ---- buffers

    def prepare(self, gpu: torch.device | None, **request: Any) -> None:
        """Has the buffers made, mapped and registered with this GPU in the background."""
        self._preparation.begin(lambda: self._requests.send("prepare", onGpu=gpu is not None, gpuAddress=_address(gpu), **request), gpu)

    def reserve(
        self,
        found: dict[str, Any],
        gives_up: Callable[[], bool] = never,
        make_room: Callable[[], None] = lambda: None,
        gpu: torch.device | None = None,
        **request: Any,
    ) -> Reserved | None:
        """A buffer for tensors like these. None after `gives_up`, or if all buffers are being read; the last snapshot waits instead.

        make_room: called before the agent allocates
        gpu: the GPU that copies into the buffer
        request: the fields of the message `reserve`"""
        layout, started_ns = self._file.describe(found), time.monotonic_ns()
        if not self._preparation.wait(gives_up):
            return None
        make_room()
        request["gpuAddress"] = _address(gpu)
        prepared_ns = time.monotonic_ns()
        answer = self._reserved(request, gives_up)
        while request["last"] and answer and not (answer["file"] or gives_up()):
            time.sleep(BETWEEN_TRIES_SECONDS)  # a checkpoint is being written from the only buffer
            answer = self._reserved(request, gives_up)
        if not answer or not answer["file"]:
            return None
        buffer, is_new = self.buffers.open(answer, layout)
        return Reserved(buffer, (time.monotonic_ns() if is_new else prepared_ns) - started_ns)

    def _reserved(self, request: dict[str, Any], gives_up: Callable[[], bool]) -> Any:
        answer = self._requests.send("reserve", **request)
        self._requests.wait_for(lambda: answer.done() or gives_up())
        if not self._requests.wait_for(answer.done, RESERVE_SECONDS):
            return None
        if answer.result()["problem"]:
            raise OSError(answer.result()["problem"])
        return answer.result()

    # ---- completing and storing

    def hold(self) -> None:
        """A copy continues in the background, until `complete` or `release`."""
        self._is_held = True

    def release(self) -> None:
        with self._requests.news:
            self._is_held = False
            self._requests.news.notify_all()

    def complete(self, **snapshot: Any) -> Future[Any]:
        """The agent makes the snapshot while training continues; any thread.

        snapshot: the fields of the message `filled`"""
        self._kept = kept = self._requests.send("filled", **snapshot)
        self.release()
        return kept

    def is_free(self) -> bool:
        """Whether the next snapshot may be written."""
        return not self._is_held and (self._kept is None or self._kept.done())

    def settle(self, gives_up: Callable[[], bool] = never) -> str | None:
        """Waits until `is_free` holds. Returns why the newest state that was completed is no snapshot."""
        self._requests.wait_for(lambda: self.is_free() or gives_up())
        if not self.is_free() or (self._kept and self._kept.exception()):
            return STOPPING
        return self._kept.result().get("problem") if self._kept else None

    def has_file(self) -> bool:
        """An emptied /dev/shm takes the snapshots along with it."""
        return os.path.exists(self._path)

    def persist(self, generation: int, number: int, **request: Any) -> Future[Any]:
        """Brings this rank's snapshot to storage, outside the master's checkpoint rounds."""
        return self._requests.send("persist", generation=generation, step=number, **request)

    # ---- loading

    def recall(
        self,
        generation: int,
        point: Point,
        parts: Any = None,
        gives_up: Callable[[], bool] = never,
        live: Mapping[str, torch.Tensor] | None = None,
        **names: Any,
    ) -> dict[str, torch.Tensor]:
        """The tensors of a saved state, which belong to the caller.

        parts: tensors that say which shards are wanted
        live: tensors that receive the saved tensors of their name, type and shape. After an error, they may hold anything
        names: `whole` or `prefixes`, as in the message `recall`"""
        folder = os.path.dirname(self._path)
        await_room(folder, gives_up)  # or a sound state would count as unloadable
        if parts:
            self._file.describe(parts)
        state = {"restoreGeneration": point.generation, "startStep": point.number, "restoreFrom": point.place}
        try:
            with contextlib.closing(Ring(folder, live or {}, self._disk, gives_up)) as ring:
                return ring.receive(self._requests.send("recall", generation=generation, **state, ring=ring.path, **names))
        finally:
            if not gives_up():  # or the agent may have yet to read the file, and would blame the storage
                remove(self._path)
