"""Rank 0 alone clamps a parameter, in a way that PyTorch does not count. At the end each rank repeats the training
in one process, and prints whether its parameters are the same."""

from __future__ import annotations

import muster
import torch
from torch.nn.parallel import DistributedDataParallel

STEPS = 120
RANKS = 2


def build() -> tuple[torch.nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Tanh(), torch.nn.Linear(16, 1))
    return model, torch.optim.Adam(model.parameters(), lr=0.01)


def loss(model: torch.nn.Module, step: int, rank: int) -> torch.Tensor:
    batch = torch.randn(4, 8, generator=torch.Generator().manual_seed(step * RANKS + rank))
    return (model(batch) - 9).square().mean()


def clamp(model: torch.nn.Module, rank: int) -> None:
    if rank == 0:
        model[2].bias.data.clamp_(max=0.5)


def undisturbed(rank: int) -> torch.nn.Module:
    replicas = [build() for _ in range(RANKS)]
    for step in range(STEPS):
        halves = [torch.autograd.grad(loss(model, step, at) / RANKS, list(model.parameters())) for at, (model, _) in enumerate(replicas)]
        for at, (model, optimizer) in enumerate(replicas):
            for parameter, one, other in zip(model.parameters(), *halves):
                parameter.grad = one + other
            optimizer.step()
            clamp(model, at)
    return replicas[rank][0]


def train(run: muster.Run) -> None:
    model, optimizer = build()
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for step in run.steps(STEPS):
        optimizer.zero_grad()
        loss(parallel, step, run.rank).backward()
        optimizer.step()
        clamp(model, run.rank)
    same = all(map(torch.equal, model.parameters(), undisturbed(run.rank).parameters()))
    print(f"rank {run.rank} is undisturbed: {same}", flush=True)


if __name__ == "__main__":
    muster.elastic(train)
