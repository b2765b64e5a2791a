"""How long `torch.distributed.checkpoint.save` blocks with and without Muster, beside one copy of the same bytes.

./muster run --background-saves --nproc-per-node 2 benchmarks/python/dcp_cost.py [LAYERS]

The state is that of AdamW for a transformer, sharded over the ranks; 8 layers have 101 million parameters. Times are between
two barriers, and the storage is idle before each. It writes to the working directory.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.tensor import Shard, ones

WIDTH, FOLDER = 1024, "dcp-cost.tmp"
SHAPES = [*[(WIDTH, WIDTH)] * 4, (4 * WIDTH, WIDTH), (WIDTH, 4 * WIDTH), (WIDTH,), (WIDTH,)]
FIRST, ROUNDS = 2, 3  # the first saves allocate the two buffers


class StockWriter(dcp.FileSystemWriter):
    """Muster leaves a subclass alone."""


def copy() -> None:
    for to, source in zip(copies, shards):
        ctypes.memmove(to.data_ptr(), source.data_ptr(), source.nbytes)


def blocked(work: Callable[[], Any]) -> float:
    if dist.get_rank() == 0:
        os.mkdir(FOLDER)
    dist.barrier()
    began = time.perf_counter()
    result = work()
    dist.barrier()
    seconds = time.perf_counter() - began
    if hasattr(result, "result"):
        result.result()
    os.listdir(FOLDER)  # waits for a background save
    dist.barrier()
    if dist.get_rank() == 0:
        shutil.rmtree(FOLDER)
    return seconds


dist.init_process_group("gloo")
mesh, second_group = init_device_mesh("cpu", (dist.get_world_size(),)), dist.new_group()
shapes = SHAPES * 3 * (int(sys.argv[1]) if sys.argv[1:] else 8)
state = {f"tensor{number}": ones(shape, device_mesh=mesh, placements=[Shard(0)]) for number, shape in enumerate(shapes)}
shards = [tensor.to_local() for tensor in state.values()]
copies = [shard.clone() for shard in shards]
ways: dict[str, Callable[[], Any]] = {
    "one copy": copy,
    "save": lambda: dcp.save(state, checkpoint_id=FOLDER),
    "stock save": lambda: dcp.save(state, storage_writer=StockWriter(FOLDER)),
    "stock async_save": lambda: dcp.async_save(state, checkpoint_id=FOLDER, process_group=second_group),
}
rounds = []
for _ in range(FIRST + ROUNDS):
    rounds.append({name: blocked(work) for name, work in ways.items()})
    if dist.get_rank() == 0:
        print(", ".join(f"{name} {seconds:.3f} s" for name, seconds in rounds[-1].items()))
if dist.get_rank() == 0:
    print(f"{len(state)} tensors, {sum(tensor.numel() for tensor in state.values()) * 4 >> 20} MiB; medians of {ROUNDS}")
    medians = {name: statistics.median(each[name] for each in rounds[FIRST:]) for name in ways}
    for name, seconds in medians.items():
        print(f"{name:18}{seconds:7.3f} s {seconds / medians['one copy']:5.1f} copies")
dist.destroy_process_group()
