"""Trains with DDP or FSDP2 until it is stopped, and compares each step with a model that sees the whole batch in one process.

Each step also checks two generators that all ranks seed alike.
"""

import sys
import time

import muster
import torch
from torch.distributed.fsdp import fully_shard

SHARDED = sys.argv[1] == "fsdp2"


def build():
    torch.manual_seed(0)
    return torch.nn.Linear(8, 8, dtype=torch.float64)


def update(model, optimizer, step, rank=0, world_size=1):
    x = torch.randn(8, 8, dtype=torch.float64, generator=torch.Generator().manual_seed(step)).chunk(world_size)[rank]
    optimizer.zero_grad()
    (model(x) - x.sort().values).square().mean().backward()
    optimizer.step()


def draws(generators):
    return [torch.rand(1, generator=each).item() for each in generators]


def train(run):
    model, alone = build(), build()
    if SHARDED:
        fully_shard(model, mesh=torch.distributed.init_device_mesh("cpu", (run.world_size,)))
    optimizer = torch.optim.AdamW(model.parameters())
    order = torch.Generator().manual_seed(1)
    run.restore(model=model, optimizer=optimizer, order=order)
    parallel = model if SHARDED else torch.nn.parallel.DistributedDataParallel(model)
    reference = torch.optim.AdamW(alone.parameters())
    twins = [torch.Generator().set_state(each) for each in (torch.get_rng_state(), torch.Generator().manual_seed(1).get_state())]
    for step in range(run.step):
        update(alone, reference, step)
        draws(twins)
    for step in run.steps(100_000):
        assert draws([torch.default_generator, order]) == draws(twins)
        torch.testing.assert_close(model.weight.full_tensor() if SHARDED else model.weight, alone.weight)
        time.sleep(0.05)  # leaves the cores to a node that is starting
        update(parallel, optimizer, step, run.rank, run.world_size)
        update(alone, reference, step)


muster.elastic(train, sharded=SHARDED)
