"""A loop whose ranks sleep through most of each step, as they would wait for a GPU. Its state has 32 MB."""

import time
from typing import Any

import muster
import torch
from torch.nn.parallel import DistributedDataParallel

WIDTH = 2048
STEP_SECONDS = 1


def train(run: Any) -> None:
    model = torch.nn.Linear(WIDTH, WIDTH)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01, momentum=0.9)
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for _ in run.steps(1_000_000):
        optimizer.zero_grad()
        loss = parallel(torch.randn(1, WIDTH)).square().mean()
        loss.backward()
        time.sleep(STEP_SECONDS)
        optimizer.step()
        run.report(loss=loss)


if __name__ == "__main__":
    muster.elastic(train)
