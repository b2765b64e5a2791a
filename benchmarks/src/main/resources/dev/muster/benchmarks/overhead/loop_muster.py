"""The loop in `muster.elastic`."""

from typing import Any

import muster
import observer
import workload
from torch.nn.parallel import DistributedDataParallel

model, samples = workload.load()
optimizer = workload.optimizer(model)


def train(run: Any) -> None:
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for step in run.steps(workload.STEPS):
        run.report(loss=workload.update(parallel, optimizer, samples, step, run.rank), units=workload.RANKS * workload.BATCH)
        if observer.is_last(step + 1, model):
            break


if __name__ == "__main__":
    muster.elastic(train)
