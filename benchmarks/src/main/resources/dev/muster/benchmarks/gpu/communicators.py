"""Groups of PyTorch made, cut while a rank is missing, and made anew in the same processes, by the code of
muster.elastic: communicators.py BACKEND RANKS ROUNDS. One line of JSON: medians in ms."""

from __future__ import annotations

import json
import socket
import statistics
import sys
import threading
import time
from typing import Any

import torch
import torch.distributed as dist
import torch.multiprocessing as mp
from muster._groups.groups import ProcessGroup
from muster._groups.store_client import CONNECT, PATIENCE

HERE = "127.0.0.1"


def serve() -> dist.TCPStore:
    """Stands in for the agent's store."""
    listener = socket.create_server((HERE, 0))
    port = listener.getsockname()[1]
    try:
        server = dist.TCPStore(HERE, port, None, True, PATIENCE, False, master_listen_fd=listener.fileno())
    except TypeError:  # before PyTorch 2.1 it cannot be told where to listen
        listener.close()
        return dist.TCPStore(HERE, 0, None, True, PATIENCE, False)
    listener.detach()
    return server


def connect(form: dict[str, Any], _: Any) -> dist.Store:
    client = dist.TCPStore(HERE, form["port"], None, False, CONNECT, False)
    client.set_timeout(PATIENCE)
    return dist.PrefixStore(str(form["generation"]), client)


def call(device: torch.device) -> None:
    dist.all_reduce(torch.ones(1 << 16, device=device))
    if device.type == "cuda":
        torch.cuda.synchronize()


def cut(group: ProcessGroup, device: torch.device, rank: int, gate: Any) -> float:
    """Rank 0 does not come. ms from the cut to the return of the others."""
    if rank == 0:
        gate.wait()
        return 0.0
    at: list[float] = []

    def order() -> None:
        time.sleep(0.2)  # the others wait inside their call by now
        at.append(time.perf_counter())
        group.keep_cut()

    threading.Thread(target=order, daemon=True).start()
    try:
        call(device)
    except (RuntimeError, ValueError):
        pass  # as it is meant
    ended = time.perf_counter()
    gate.wait()
    return (ended - at[0]) * 1e3 if at else float("nan")


def rank_main(rank: int, backend: str, ranks: int, rounds: int, ends: Any, gate: Any, told: Any) -> None:
    device = torch.device("cpu")
    if torch.cuda.is_available():
        device = torch.device("cuda", rank % torch.cuda.device_count())
        torch.cuda.set_device(device)
    if rank == 0:
        server = serve()
        for _ in range(ranks):
            ends.put(server.port)
    port = ends.get()
    made, aborted = [], []
    for generation in range(1, rounds + 1):
        form = {"port": port, "generation": generation, "rank": rank, "worldSize": ranks}
        gate.wait()
        started = time.perf_counter()
        group = ProcessGroup(form, backend)
        group.join(connect)
        call(device)
        made.append((time.perf_counter() - started) * 1e3)
        if ranks > 1:
            aborted.append(cut(group, device, rank, gate))
        group.leave()
    if rank == ranks - 1:
        result = {"first": made[0], "anew": statistics.median(made[1:])}
        if ranks > 1:
            result["cut"] = statistics.median(aborted)
        told.put(result)
    gate.wait()


def main() -> None:
    backend, ranks, rounds = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    context = mp.get_context("spawn")
    ends, told, gate = context.Queue(), context.Queue(), context.Barrier(ranks)
    mp.spawn(rank_main, (backend, ranks, rounds, ends, gate, told), nprocs=ranks)
    print(json.dumps(told.get()))


if __name__ == "__main__":
    main()
