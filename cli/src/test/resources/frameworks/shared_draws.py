"""A `muster.elastic` loop whose ranks split each batch by a permutation that all of them draw from one seed."""

from pathlib import Path

import muster
import probe
import torch

STEPS = 24


def lose_host(run):
    for record in Path(run._agent.folder).glob("rank-*"):
        record.unlink()
    probe.mark("lost")


def train(run):
    torch.manual_seed(0)
    model, data = torch.nn.Linear(4, 1), torch.randn(8, 4)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in run.steps(STEPS):
        if step == STEPS // 2 and run.rank == 1 and run.generation == 1:
            lose_host(run)
        optimizer.zero_grad()
        parallel(data[torch.randperm(len(data))[run.rank :: run.world_size]]).square().mean().backward()
        optimizer.step()
        probe.step(step + 1)
    probe.done(model)


if __name__ == "__main__":
    muster.elastic(train)
