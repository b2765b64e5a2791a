"""An FSDP2 loop."""

import observer
import torch.distributed as dist
import workload

model, samples = workload.load()
dist.init_process_group("gloo")
optimizer = workload.optimizer(workload.sharded(model))
for step in range(workload.STEPS):
    workload.update(model, optimizer, samples, step, dist.get_rank())
    if observer.is_last(step + 1, model):
        break
