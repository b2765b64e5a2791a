"""What a spare does before it is needed: PyTorch loads and finds out much at a first update, and as much again
at the first one of a model that is spread over a mesh. A new rank would do so while all others wait for it."""

from __future__ import annotations

import sys

import torch
import torch.distributed as dist

from .._groups.groups import forget_groups
from .state import State

# PyTorch remembers what it finds out for a mesh, along with the mesh: none of a script may equal it.
AXES = ("muster.rehearsal", "muster.rehearsal.shard")


def update() -> None:
    """Runs a first update of an unsharded model, which takes most of a second from PyTorch 2.0 on."""
    weight = torch.nn.Parameter(torch.zeros(1))
    optimizer = torch.optim.SGD([weight], lr=0.0)
    weight.sum().backward()
    optimizer.step()


def restore_on_mesh() -> None:
    """And a step, in a group that sends nothing. Only where the script has `fully_shard`."""
    if not hasattr(sys.modules.get("torch.distributed.fsdp"), "fully_shard"):
        return
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    dist.init_process_group("fake", store=dist.HashStore(), rank=0, world_size=4)
    try:
        with torch.random.fork_rng(devices=[]):
            model = torch.nn.Linear(2, 2)
            fully_shard(model, mesh=init_device_mesh("cpu", (2, 2), mesh_dim_names=AXES))
            state = State({"model": model, "optimizer": torch.optim.AdamW(model.parameters())}, rank=0)
            state.settle()
            state.load(state.tensors())
            model(torch.zeros(1, 2)).sum().backward()
            state.optimizers[0].step()
    finally:
        dist.destroy_process_group()
        forget_groups()
