"""A resumable loop of 120 steps. The links `slow-from` and `fail-at` name the step from which it is slow, and the one that raises.

They are no files, because a run refuses to continue after a change of a file that the script reads.
"""

from __future__ import annotations

import os
import time

import torch
import torch.distributed as dist
from muster import resumable


def mark(name: str) -> int:
    return int(os.readlink(name)) if os.path.islink(name) else 1000


dist.init_process_group("gloo")
torch.manual_seed(0)
data = torch.randn(160, 8)
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(8, 8))
optimizer = torch.optim.AdamW(model.parameters())
for step in resumable(range(120)):
    if dist.get_rank() == 0:
        print(f"trains after step {step}.", flush=True)
    if step == mark("fail-at"):
        raise ValueError("a bad batch")
    optimizer.zero_grad()
    rows = data[step % 20 :: 20]
    (model(rows) - rows).square().mean().backward()
    optimizer.step()
    time.sleep(0.5 if step >= mark("slow-from") else 0.005)
if dist.get_rank() == 0:
    print("weights", model.module.weight.double().sum().item().hex(), flush=True)
dist.destroy_process_group()
