"""Epochs over a shuffled loader in `muster.resumable`, with DDP or, given the argument `sharded`, FSDP2."""

import sys

import torch
from muster import resumable

import probe  # isort: skip
import task  # isort: skip

torch.distributed.init_process_group("gloo")
model = task.parallel(task.Model(dropout=0.1), sharded="sharded" in sys.argv)
optimizer, schedule = task.optimize(model)
data = task.rows()
sampler = torch.utils.data.DistributedSampler(data)
loader = torch.utils.data.DataLoader(data, task.BATCH, sampler=sampler)
probe.at("SETUP")
step = 0
for epoch in resumable(range(task.STEPS // len(loader))):
    sampler.set_epoch(epoch)
    for batch in resumable(loader):
        probe.at("STEP", step)
        optimizer.zero_grad()
        model(batch).backward()
        optimizer.step()
        schedule.step()
        step += 1
probe.finish(model)
torch.distributed.destroy_process_group()
