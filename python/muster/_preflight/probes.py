"""What `muster check --self-test` tries on each GPU and between the ranks, with the code that takes snapshots in a run.

Each rank appends a line of JSON for each probe to `probes-RANK.jsonl`, so that a probe that hangs leaves the earlier results.
"""

from __future__ import annotations

import json
import mmap
import os
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future
from datetime import timedelta
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist

from muster._snapshots.buffers import Buffers
from muster._snapshots.preparation import Preparation
from muster._snapshots.staging import Staging
from muster._tensors.registration import Registration

RANK, LOCAL_RANK = (int(os.environ.get(name, "0")) for name in ("RANK", "LOCAL_RANK"))
SIZE, LOCAL_SIZE = (int(os.environ.get(name, "1")) for name in ("WORLD_SIZE", "LOCAL_WORLD_SIZE"))
GPU = torch.device("cuda", LOCAL_RANK) if torch.cuda.is_available() else None
TIMEOUT = timedelta(seconds=60)


def probed_bytes() -> int:
    return min(256 << 20, torch.cuda.get_device_properties(GPU).total_memory // 128 >> 20 << 20) if GPU else 16 << 20


class ProbeError(Exception):
    """The hardware or its driver has given a wrong result."""


def quickest(call: Callable[[], object]) -> float:
    """Returns the seconds of the quickest of four calls, including the wait for the GPU."""
    times = []
    for _ in range(4):
        began = time.perf_counter()
        call()
        if GPU:
            torch.cuda.synchronize()
        times.append(time.perf_counter() - began)
    return min(times)


def all_reduce() -> tuple[float, str]:
    numbers = torch.full((probed_bytes() // 4,), float(RANK % 2), device=GPU)
    dist.all_reduce(numbers)
    is_right = bool((numbers == SIZE // 2).all())
    rate = 2 * (SIZE - 1) / SIZE * probed_bytes() / quickest(lambda: dist.all_reduce(numbers.zero_())) / 1e9
    if not is_right:
        raise ProbeError("the sum is wrong")
    return rate, f"{dist.get_backend()} on {SIZE} ranks has a bus bandwidth of {rate:.3g} GB/s"


def network() -> tuple[float, str]:
    """Gloo uses the interface that Muster has chosen for the copies of snapshots. Each rank sends to its peer on the next node."""
    group = dist.new_group(backend="gloo", timeout=TIMEOUT)
    sent, received = torch.ones(probed_bytes() // 4), torch.empty(probed_bytes() // 4)

    def pass_on() -> None:
        sending: Any = dist.isend(sent, (RANK + LOCAL_SIZE) % SIZE, group)
        dist.recv(received, (RANK - LOCAL_SIZE) % SIZE, group)
        sending.wait()

    rate = LOCAL_SIZE * probed_bytes() / quickest(pass_on) / 1e9
    return rate, f"a node receives {rate:.3g} GB/s by TCP over {os.environ.get('GLOO_SOCKET_IFNAME', 'its default interface')}"


def shared_file() -> Any:
    file = tempfile.NamedTemporaryFile(dir=Path(os.environ["MUSTER_SOCKET"]).parent)  # noqa: SIM115
    os.posix_fallocate(file.fileno(), 0, probed_bytes())
    return file


def pinned() -> tuple[Registration, torch.Tensor]:
    with shared_file() as file:
        memory = mmap.mmap(file.fileno(), probed_bytes())
    return Registration(memory), torch.frombuffer(memory, dtype=torch.float32)


def pinning() -> tuple[float, str]:
    began = time.perf_counter()
    _registration, room = pinned()
    seconds, numbers = time.perf_counter() - began, torch.ones(probed_bytes() // 4, device=GPU)
    rate = probed_bytes() / quickest(lambda: room.copy_(numbers, non_blocking=True)) / 1e9
    return rate, f"shared memory is pinned at {probed_bytes() / seconds / 1e9:.3g} GB/s, and the GPU fills it at {rate:.3g} GB/s"


def side_stream() -> tuple[float, str]:
    (_registration, room), staging = pinned(), Staging()
    expected = torch.rand(probed_bytes() // 4)
    state, other = expected.to(GPU), torch.ones(256, 256, device=GPU)
    for _ in range(2):  # the first time loads kernels
        staging.begin({"state": state}, {"state"}, {"state": room.zero_()}, GPU)
        torch.mm(other, other)
        is_whole = staging.finish()
        torch.cuda.synchronize()
        if not (is_whole and torch.equal(room, expected)):
            raise ProbeError("a snapshot that was copied while the GPU computed differs from the state")
    seconds_per_gb = max(1, staging.stalled_ns()) / probed_bytes()
    return 1 / seconds_per_gb, f"a snapshot is exact, and delays the training's stream by {seconds_per_gb * 1e3:.1f} ms per GB"


def graphs() -> tuple[float, str]:
    answer: Future[Any] = Future()
    preparation, graph, numbers = Preparation(Buffers(None)), torch.cuda.CUDAGraph(), torch.ones(1024, device=GPU)
    with shared_file() as file:
        answer.set_result({"file": file.name, "offsets": [0], "sizes": [probed_bytes()]})
        preparation.begin(lambda: answer, GPU)
        with torch.cuda.graph(graph):
            numbers.mul_(2)
    for _ in range(3):
        graph.replay()
    if not bool((numbers == 8).all()):
        raise ProbeError("the replays of a graph give a wrong result")
    return 0, "a graph that is captured while buffers are being pinned replays correctly"


def main() -> None:
    if GPU:
        torch.cuda.set_device(GPU)
    dist.init_process_group("nccl" if GPU else "gloo", timeout=TIMEOUT)
    probes = [all_reduce] * (SIZE > 1) + [network] * (SIZE > LOCAL_SIZE) + [pinning, side_stream, graphs] * bool(GPU)
    for probe in probes:
        try:
            (rate, detail), verdict = probe(), "OK"
        except (ProbeError, RuntimeError, OSError) as error:
            rate, detail, verdict = 0, f"rank {RANK}: {str(error).splitlines()[0]}", "FAIL"
        finding = {"subject": probe.__name__.replace("all_", "all-").replace("_", " "), "verdict": verdict, "detail": detail}
        with open(f"probes-{RANK}.jsonl", "a") as file:
            print(json.dumps({"finding": finding, "rate": rate}), file=file)
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
