"""Trains a small model on four ranks that are laid out in a mesh. At the end rank 0 writes all parameters down.

Arguments: layout, steps, seconds to pause in each, file for the parameters.
"""

from __future__ import annotations

import os
import struct
import sys
import time
from collections.abc import Callable, Iterator

import muster
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import DeviceMesh, init_device_mesh

LAYOUT, STEPS, PAUSE_SECONDS, FILE = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), sys.argv[4]
WIDTH = 32
Loss = Callable[[torch.Tensor], torch.Tensor]  # of the samples of one copy of the model; also does the backward pass


def whole(parameter: torch.Tensor) -> torch.Tensor:
    return parameter.full_tensor() if hasattr(parameter, "full_tensor") else parameter.detach()


def mlp() -> nn.Sequential:
    torch.manual_seed(7)
    return nn.Sequential(nn.Linear(WIDTH, 2 * WIDTH), nn.ReLU(), nn.Linear(2 * WIDTH, WIDTH))


def averaged(module: nn.Module, group: dist.ProcessGroup) -> None:
    """Gradients over copies, in the order of their ranks whatever the age of a process."""
    for parameter in module.parameters():
        assert parameter.grad is not None
        all_of_them = [torch.empty_like(parameter.grad) for _ in range(group.size())]
        dist.all_gather(all_of_them, parameter.grad, group=group)
        parameter.grad = sum(all_of_them[1:], all_of_them[0]) / group.size()


def of(module: nn.Module) -> Loss:
    def loss(x: torch.Tensor) -> torch.Tensor:
        error = (module(x) - x).pow(2).mean()
        error.backward()
        return error.detach()

    return loss


def ddp(run: muster.Run) -> tuple[nn.Module, Loss, DeviceMesh]:
    model = mlp()
    parallel = nn.parallel.DistributedDataParallel(model)
    return model, of(parallel), init_device_mesh("cpu", (run.world_size,), mesh_dim_names=("dp",))


def hsdp(_: muster.Run) -> tuple[nn.Module, Loss, DeviceMesh]:
    from torch.distributed.fsdp import fully_shard

    mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("replicate", "shard"))
    model = mlp()
    for layer in (model[0], model[2], model):
        fully_shard(layer, mesh=mesh)
    return model, of(model), mesh


def tp_fsdp(_: muster.Run) -> tuple[nn.Module, Loss, DeviceMesh]:
    from torch.distributed.fsdp import fully_shard
    from torch.distributed.tensor.parallel import ColwiseParallel, RowwiseParallel, parallelize_module

    mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("dp", "tp"))
    model = mlp()
    parallelize_module(model, mesh["tp"], {"0": ColwiseParallel(), "2": RowwiseParallel()})
    for layer in (model[0], model[2], model):
        fully_shard(layer, mesh=mesh["dp"])
    return model, of(model), mesh["dp"]


def pp(_: muster.Run) -> tuple[nn.Module, Loss, DeviceMesh]:
    from torch.distributed.pipelining import PipelineStage, Schedule1F1B

    mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("pp", "dp"))
    number = mesh.get_local_rank("pp")
    layers = mlp()
    stage = nn.Sequential(*layers[:2]) if number == 0 else nn.Sequential(layers[2])
    group = mesh.get_group("pp")
    whole_stage = PipelineStage(stage, number, 2, torch.device("cpu"), group=group)
    schedule = Schedule1F1B(whole_stage, 2, loss_fn=lambda y, x: (y - x).pow(2).mean())

    def loss(x: torch.Tensor) -> torch.Tensor:
        if number == 0:
            schedule.step(x)
            told = torch.zeros(())
        else:
            losses: list[torch.Tensor] = []
            schedule.step(target=x, losses=losses)
            told = torch.stack(losses).mean().detach()
        averaged(stage, mesh.get_group("dp"))
        return told

    return stage, loss, mesh["dp"]


class Expert(nn.Module):
    """Every rank of a pair has one of two; samples travel to theirs and back."""

    def __init__(self, group: dist.ProcessGroup) -> None:
        super().__init__()
        torch.manual_seed(11 + group.rank())
        self.own = nn.Linear(WIDTH, WIDTH)
        self._group = group

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        from torch.distributed.nn.functional import all_to_all_single

        there = all_to_all_single(torch.empty_like(x), x.contiguous(), group=self._group)
        return x + all_to_all_single(torch.empty_like(x), self.own(there), group=self._group)


def moe(_: muster.Run) -> tuple[nn.Module, Loss, DeviceMesh]:
    mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("replicate", "ep"))
    model = nn.Sequential(mlp(), Expert(mesh.get_group("ep")))
    everybody = dist.group.WORLD
    assert everybody is not None

    def loss(x: torch.Tensor) -> torch.Tensor:
        error = of(model)(x)
        averaged(model[0], everybody)
        averaged(model[1], mesh.get_group("replicate"))
        return error

    return model, loss, mesh


def parameters(model: nn.Module) -> Iterator[float]:
    """Yields the parameters of all ranks, in rank order."""
    own = torch.cat([whole(parameter).reshape(-1) for parameter in model.parameters()])
    for rank in range(dist.get_world_size()):
        size = torch.tensor(own.numel())
        dist.broadcast(size, rank)
        part = own.clone() if rank == dist.get_rank() else own.new_empty(int(size))
        dist.broadcast(part, rank)
        yield from part.tolist()


def train(run: muster.Run) -> None:
    model, loss, copies = {"ddp": ddp, "hsdp": hsdp, "tp-fsdp": tp_fsdp, "pp": pp, "moe": moe}[LAYOUT](run)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
    own = f"-{run.rank // 2}" if LAYOUT == "pp" else f"-{run.rank % 2}" if LAYOUT == "moe" else ""
    run.restore(**{f"model{own}": model, f"optimizer{own}": optimizer})
    samples = muster.Samples(run, 512, batch=32, seed=3, mesh=copies)
    data = torch.randn(512, WIDTH, generator=torch.Generator().manual_seed(1))
    for step in run.steps(STEPS):
        error = loss(data[samples.share(step)])
        optimizer.step()
        optimizer.zero_grad()
        run.report(loss=error, units=samples.batch)
        time.sleep(PAUSE_SECONDS)
    values = list(parameters(model))
    if run.rank == 0:
        with open(FILE + ".new", "wb") as file:
            file.write(struct.pack(f"<{len(values)}d", *values))
        os.replace(FILE + ".new", FILE)


if __name__ == "__main__":
    muster.elastic(train, sharded=LAYOUT != "ddp")
