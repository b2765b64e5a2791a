"""references.py RANK LAYERS ROUNDS FOLDER SECTION...: times the devices and torch.distributed.checkpoint with the state of train.py.

It runs without Muster on the hosts a and b, which work at the same time. Each setting is tried once, and the fastest is then timed
ROUNDS times. Rank 0 prints the name of a `Figure`, the seconds, a semicolon and that setting.
"""

from __future__ import annotations

import ctypes
import mmap
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.filesystem import SerializationFormat
from torch.distributed.checkpoint.staging import DefaultStager, StagingOptions
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

WIDTH, CHUNK_BYTES, LANES = 2048, 4 << 20, (1, 4)
GROUP_PORT, LINK_PORT, LOADER_PORT = 29500, 29501, 29502
PAUSE_SECONDS = 3  # as in a training; pages that were freed a moment ago are much cheaper on a virtual machine
ALLOCATORS = {"small pages": {}, "huge pages": {"THP_MEM_ALLOC_ENABLE": "1"}}
RANK, LAYERS, ROUNDS, FOLDER = int(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), Path(sys.argv[4])
SHARE_BYTES = LAYERS * WIDTH * WIDTH * 12 // 2
FILE_FLAGS = {"through the page cache": 0, "O_DIRECT": os.O_DIRECT}

Work = Callable[[], Any]


def timed(work: Work, prepare: Work) -> float:
    prepare()
    dist.barrier()
    began = time.perf_counter()
    result = work()  # freeing the result is no part of the work
    slowest = torch.tensor(time.perf_counter() - began)
    dist.all_reduce(slowest, dist.ReduceOp.MAX)
    del result
    return float(slowest)


def report(figure: str, settings: dict[str, Callable[[], float]]) -> None:
    """settings: each returns the same seconds on both ranks"""
    tried = {name: time_once() for name, time_once in settings.items()}
    best = min(tried, key=tried.__getitem__)
    seconds = [settings[best]() for _ in range(ROUNDS)]
    if RANK == 0:
        print(figure, *seconds, ";", best, flush=True)


def measure(figure: str, settings: dict[str, Work], prepare: Work = lambda: None) -> None:
    report(figure, {name: partial(timed, work, prepare) for name, work in settings.items()})


def empty_folder() -> None:
    if RANK == 0:
        shutil.rmtree(FOLDER, ignore_errors=True)
        FOLDER.mkdir()


def drop_cache() -> None:
    for path in FOLDER.iterdir():
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def chunks(memory: mmap.mmap) -> list[memoryview]:
    return [memoryview(memory)[at : at + CHUNK_BYTES] for at in range(0, len(memory), CHUNK_BYTES)]


def copy(source: mmap.mmap, target: mmap.mmap | None = None) -> mmap.mmap:
    target = target or mmap.mmap(-1, SHARE_BYTES, mmap.MAP_PRIVATE)
    ctypes.memmove(ctypes.byref(ctypes.c_char.from_buffer(target)), ctypes.byref(ctypes.c_char.from_buffer(source)), SHARE_BYTES)
    return target


def connect() -> socket.socket:
    if RANK == 0:
        with socket.create_server(("a", LINK_PORT)) as server:
            dist.barrier()
            return server.accept()[0]
    dist.barrier()
    return socket.create_connection(("a", LINK_PORT))


def exchange(link: socket.socket, source: mmap.mmap, target: mmap.mmap) -> None:
    sender = threading.Thread(target=link.sendall, args=(source,))
    sender.start()
    unfilled = memoryview(target)
    while unfilled:
        count = link.recv_into(unfilled)
        if not count:
            raise ConnectionError("the other host has closed the link")
        unfilled = unfilled[count:]
    sender.join()


def in_lanes(flags: int, move: Callable[[int, memoryview, int], int], buffers: list[memoryview]) -> None:
    """Each lane moves its chunks of the file through one small buffer, so only the device and the kernel take time."""

    def lane(number: int) -> int:
        return sum(move(descriptor, buffers[number], at) for at in range(number * CHUNK_BYTES, SHARE_BYTES, len(buffers) * CHUNK_BYTES))

    descriptor = os.open(FOLDER / str(RANK), os.O_RDWR | os.O_CREAT | flags)
    try:
        os.posix_fallocate(descriptor, 0, SHARE_BYTES)
        with ThreadPoolExecutor(len(buffers)) as threads:
            if sum(threads.map(lane, range(len(buffers)))) != SHARE_BYTES:
                raise OSError(f"the disk of {FOLDER} has moved fewer bytes than it was asked to")
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def disk(noise: bytes) -> None:
    memory = mmap.mmap(-1, max(LANES) * CHUNK_BYTES, mmap.MAP_PRIVATE)
    memory.madvise(mmap.MADV_HUGEPAGE)
    buffers = chunks(memory)
    for buffer in buffers:
        buffer[:] = noise

    def settings(move: Callable[[int, memoryview, int], int]) -> dict[str, Work]:
        ways = [(name, flags, lanes) for name, flags in FILE_FLAGS.items() for lanes in LANES]
        return {f"{name}, threads={lanes}": partial(in_lanes, flags, move, buffers[:lanes]) for name, flags, lanes in ways}

    measure("DISK_WRITE", settings(os.pwrite), empty_folder)
    measure("DISK_READ", settings(lambda descriptor, buffer, at: os.preadv(descriptor, [buffer], at)), drop_cache)


def devices() -> None:
    source, target = (mmap.mmap(-1, SHARE_BYTES, mmap.MAP_PRIVATE) for _ in range(2))
    noise = os.urandom(CHUNK_BYTES)
    for chunk in chunks(source):
        chunk[:] = noise[: len(chunk)]
    measure("MEMORY_COPY", {"": partial(copy, source, target)})
    measure("FRESH_MEMORY", {"": partial(copy, source)})
    with connect() as link:
        measure("LINK", {"": partial(exchange, link, source, target)})
    disk(noise)


def built(layers: int) -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    """Returns the model and the optimizer of train.py."""
    with torch.device("meta"):
        model = torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH, bias=False) for _ in range(layers)))
    fully_shard(model, mesh=init_device_mesh("cpu", (2,)))
    return model.to_empty(device="cpu"), torch.optim.AdamW(model.parameters(), fused=True)


def state_of(model: torch.nn.Module, optimizer: torch.optim.Optimizer) -> dict[str, Any]:
    return dict(zip(("model", "optimizer"), get_state_dict(model, optimizer)))


def shards(model: torch.nn.Module, optimizer: torch.optim.Optimizer) -> list[torch.Tensor]:
    moments = [entry[name] for entry in optimizer.state.values() for name in ("exp_avg", "exp_avg_sq")]
    return [tensor.detach().to_local() for tensor in (*model.parameters(), *moments)]


def shard_noise() -> torch.Tensor:
    return torch.rand(WIDTH // 2, WIDTH, generator=torch.Generator().manual_seed(RANK))


def saves() -> None:
    def save(threads: int, form: SerializationFormat) -> None:
        dcp.save(state, storage_writer=dcp.FileSystemWriter(FOLDER, thread_count=threads, serialization_format=form))

    def delete_and_pause() -> None:
        empty_folder()
        time.sleep(PAUSE_SECONDS)

    trained, noise = built(LAYERS), shard_noise()
    state = state_of(*trained)
    for tensor in shards(*trained):
        tensor.copy_(noise)
    stager = DefaultStager(StagingOptions(False, False, False, False))
    measure("DCP_STAGE", {"a stager that keeps its buffers": partial(stager.stage, state)})
    stager.close()
    ways = {f"{form.value}, thread_count={threads}": partial(save, threads, form) for form in SerializationFormat for threads in LANES}
    measure("DCP_SAVE", dict(ways), delete_and_pause)
    empty_folder()
    dist.barrier()
    save(1, SerializationFormat.TORCH_SAVE)  # the only format that its reader loads


def load() -> None:
    """Runs in a new process. Like `run.restore`, the timed load includes the creation of the optimizer's state."""

    def restore() -> None:
        state = state_of(*trained)
        dcp.load(state, checkpoint_id=FOLDER)
        set_state_dict(*trained, model_state_dict=state["model"], optim_state_dict=state["optimizer"])

    state_of(*built(1))  # loads what PyTorch needs for a first update, as a waiting rank of Muster has
    drop_cache()
    time.sleep(PAUSE_SECONDS)
    trained, noise = built(LAYERS), shard_noise()
    print(timed(restore, lambda: None))
    if not all(torch.equal(tensor, noise) for tensor in shards(*trained)):
        raise AssertionError("torch.distributed.checkpoint has loaded another state than it saved")


def checkpoints() -> None:
    def loaded(environment: dict[str, str]) -> float:
        line = [sys.executable, *sys.argv[:5], "load"]
        return float(subprocess.run(line, env={**os.environ, **environment}, stdout=subprocess.PIPE, check=True).stdout)

    saves()
    report("DCP_LOAD", {name: partial(loaded, environment) for name, environment in ALLOCATORS.items()})


is_loader = sys.argv[5:] == ["load"]
dist.init_process_group("gloo", init_method=f"tcp://a:{LOADER_PORT if is_loader else GROUP_PORT}", rank=RANK, world_size=2)
for section in sys.argv[5:]:
    {"devices": devices, "dcp": checkpoints, "load": load}[section]()
dist.barrier()
if not is_loader:
    empty_folder()
dist.destroy_process_group()
