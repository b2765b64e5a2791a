"""An unchanged loop on Accelerate that saves and loads its own checkpoints."""

import torch
from accelerate import Accelerator

import probe  # isort: skip
import task  # isort: skip

accelerator = Accelerator(cpu=True)
model = task.Model()
optimizer, schedule = task.optimize(model)
loader = torch.utils.data.DataLoader(task.rows().repeat(task.STEPS, 1)[: 2 * task.BATCH * task.STEPS], task.BATCH)
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
objects = {"model": model, "optimizer": optimizer, "schedule": schedule}
probe.at("SETUP")
step = task.load_own(objects)
batches = accelerator.skip_first_batches(loader, step) if step else loader
for batch in batches:
    probe.at("STEP", step)
    optimizer.zero_grad()
    accelerator.backward(model(batch))
    optimizer.step()
    schedule.step()
    step += 1
    task.save_own(objects, step)
probe.finish(model)
accelerator.end_training()
