"""Trains until it is stopped, sharded if it has an argument. Each rank logs its steps with its machine.

A file `slow-MACHINE` slows the ranks there down, and a file `fail` ends the run with an error.
"""

import os
import sys
import time
from pathlib import Path

import muster
import torch
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

HERE, IS_SHARDED = Path(__file__).parent, len(sys.argv) > 1
MACHINE = os.environ.get("SLURMD_NODENAME") or os.environ["MUSTER_KUBERNETES_NODE"]


def train(run):
    torch.manual_seed(1)
    model = torch.nn.Linear(8, 8)
    if IS_SHARDED:
        fully_shard(model, mesh=init_device_mesh("cpu", (run.world_size,)))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    for step in run.steps():
        if (HERE / "fail").exists():
            raise ValueError("the test asks for a failure")
        time.sleep(0.8 if (HERE / f"slow-{MACHINE}").exists() else 0.2)
        optimizer.zero_grad()
        model(torch.ones(8)).square().sum().backward()
        torch.distributed.barrier()
        optimizer.step()
        with open(HERE / "steps.log", "a") as file:
            file.write(f"{step} {run.rank} {run.world_size} {MACHINE}\n")


muster.elastic(train, sharded=IS_SHARDED)
