"""A loop in `muster.resumable` that also saves and loads its own checkpoints."""

import torch
from muster import resumable

import probe  # isort: skip
import task  # isort: skip

torch.distributed.init_process_group("gloo")
model = task.parallel(task.Model(), sharded=False)
optimizer, schedule = task.optimize(model)
objects = {"model": model, "optimizer": optimizer, "schedule": schedule}
data = task.rows()
probe.at("SETUP")
for step in resumable(range(task.load_own(objects), task.STEPS)):
    probe.at("STEP", step)
    optimizer.zero_grad()
    model(task.batch(data, step)).backward()
    optimizer.step()
    schedule.step()
    task.save_own(objects, step + 1)
probe.finish(model)
torch.distributed.destroy_process_group()
