"""The loop under torchft. It waits for both replicas, because steps on one would change the result."""

import os
from typing import Any

import observer
import workload
from torchft import DistributedDataParallel, Manager, Optimizer, ProcessGroupGloo

rank = int(os.environ["REPLICA_GROUP_ID"])
model, samples = workload.load()
optimizer = workload.optimizer(model)


def load(saved: dict[str, Any]) -> None:
    model.load_state_dict(saved["model"])
    optimizer.load_state_dict(saved["optimizer"])


manager = Manager(
    ProcessGroupGloo(),
    load,
    lambda: {"model": model.state_dict(), "optimizer": optimizer.state_dict()},
    min_replica_size=workload.RANKS,
    use_async_quorum=False,
    init_sync=False,
    replica_id=f"group{rank}",
    hostname="127.0.0.1",
)
parallel, managed = DistributedDataParallel(manager, model), Optimizer(manager, optimizer)
while manager.current_step() < workload.STEPS:
    managed.zero_grad()  # forms the quorum, from which a new replica learns the step
    step = manager.current_step()
    parallel(**workload.batch(samples, step, rank))["loss"].backward()
    managed.step()
    if manager.current_step() > step and observer.is_last(step + 1, model):
        break
