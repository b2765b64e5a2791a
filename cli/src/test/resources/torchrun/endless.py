"""Trains a small model until it is stopped."""

import time
from typing import Any

import muster
import torch


def train(run: Any) -> None:
    model = torch.nn.Linear(4, 1)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for _ in run.steps(1_000_000):
        optimizer.zero_grad()
        parallel(torch.ones(2, 4)).square().mean().backward()
        optimizer.step()
        time.sleep(0.02)


if __name__ == "__main__":
    muster.elastic(train)
