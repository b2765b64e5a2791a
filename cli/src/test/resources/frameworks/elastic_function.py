"""Trains through `muster.elastic`, with state in buffers, an optimizer and a generator."""

from __future__ import annotations

import muster
import probe
import torch
from torch.nn.parallel import DistributedDataParallel


def train(run: muster.Run) -> None:
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.BatchNorm1d(8), torch.nn.Dropout(0.1), torch.nn.Linear(8, 4))
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    run.register(model=model)
    parallel = DistributedDataParallel(model)
    run.restore(optimizer=optimizer)
    for step in run.steps(30):
        batch = torch.randn(6, 4, generator=torch.Generator().manual_seed(step * run.world_size + run.rank))
        optimizer.zero_grad()
        loss = (parallel(batch) - batch).square().mean()
        probe.mark(f"forward={step + 1}")
        loss.backward()
        optimizer.step()
        probe.step(step + 1)
    probe.done(model[0], model[3].weight.sum().item())


if __name__ == "__main__":
    muster.elastic(train)
