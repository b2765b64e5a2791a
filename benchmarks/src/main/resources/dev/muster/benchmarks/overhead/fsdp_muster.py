"""The FSDP2 loop in `muster.elastic`."""

from typing import Any

import muster
import observer
import workload


def train(run: Any) -> None:
    model, samples = workload.load()
    optimizer = workload.optimizer(workload.sharded(model))
    run.restore(model=model, optimizer=optimizer)
    for step in run.steps(workload.STEPS):
        run.report(loss=workload.update(model, optimizer, samples, step, run.rank), units=workload.RANKS * workload.BATCH)
        if observer.is_last(step + 1, model):
            break


if __name__ == "__main__":
    muster.elastic(train, sharded=True)
