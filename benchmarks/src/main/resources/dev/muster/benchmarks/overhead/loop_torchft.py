"""The loop under torchft. It either waits for a lost replica, or continues without it, which changes the result."""

import os
from datetime import timedelta
from typing import Any

import observer
import workload
from torch.distributed import FileStore
from torchft import DistributedDataParallel, Manager, Optimizer, ProcessGroupGloo

rank = int(os.environ["REPLICA_GROUP_ID"])
min_replicas = int(os.environ["BENCH_MIN_REPLICAS"])
model, samples = workload.load()
optimizer = workload.optimizer(model)


def load(saved: dict[str, Any]) -> None:
    model.load_state_dict(saved["model"])
    optimizer.load_state_dict(saved["optimizer"])


manager = Manager(
    ProcessGroupGloo(),
    load,
    lambda: {"model": model.state_dict(), "optimizer": optimizer.state_dict()},
    min_replica_size=min_replicas,
    use_async_quorum=min_replicas < workload.RANKS,
    init_sync=False,
    heartbeat_interval=timedelta(milliseconds=50),
    replica_id=f"group{rank}",
    hostname="127.0.0.1",
)
parallel, managed = DistributedDataParallel(manager, model), Optimizer(manager, optimizer)
# The first replica to start must not form a quorum alone. The keys stay, so a replacement does not wait.
started = FileStore("started", -1)
started.set(str(rank), "")
started.wait([str(each) for each in range(workload.RANKS)])
while manager.current_step() < workload.STEPS:
    managed.zero_grad()  # forms the quorum, from which a new replica learns the step
    step = manager.current_step()
    parallel(**workload.batch(samples, step, rank))["loss"].backward()
    managed.step()
    if manager.current_step() > step and observer.is_last(step + 1, model):
        break
