"""All-reduces over gloo, also in two groups; batches from the worker processes of a DataLoader; 100 MB of output from rank 0."""
import sys

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

dist.init_process_group("gloo")
rank, world = dist.get_rank(), dist.get_world_size()
t = torch.ones(1000)
for _ in range(20):
    dist.all_reduce(t)
    t /= world
groups = [dist.new_group(list(range(first, world, 2))) for first in (0, 1)]
own = torch.tensor([float(rank)])
dist.all_reduce(own, group=groups[rank % 2])
print(f"rank {rank} of {world}: {t.sum().item():.0f} {own.item():.0f}", flush=True)

data = TensorDataset(torch.arange(64.0))
loader = DataLoader(data, batch_size=8, num_workers=2, multiprocessing_context="fork", sampler=DistributedSampler(data, shuffle=False))
total = torch.zeros(1)
for (batch,) in loader:
    total += batch.sum()
dist.all_reduce(total)
print(f"total {total.item():.0f}", flush=True)

line = "x" * 99 + "\n"
for _ in range(1000 if rank == 0 else 1):
    sys.stdout.write(line * 1000)
print("end")
