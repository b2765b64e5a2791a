"""A loop on Accelerate, which resumes from its last `save_state`."""

from pathlib import Path

import probe
import task
import torch
from accelerate import Accelerator
from accelerate.utils import set_seed
from torch.utils.data import DataLoader

accelerator = Accelerator(cpu=True)
set_seed(1)
model = task.LanguageModel()
probe.watch(model)
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.995)
model, optimizer, scheduler, training, held_out = accelerator.prepare(
    model, optimizer, scheduler, DataLoader(task.rows(752, 1), task.BATCH, shuffle=True), DataLoader(task.rows(32, 2), task.BATCH)
)

step = max((int(folder.name.removeprefix("step_")) for folder in Path("out").glob("step_*")), default=0)
if step:
    accelerator.load_state(f"out/step_{step}")
first_epoch, skipped = divmod(step, len(training))

for epoch in range(first_epoch, probe.STEPS // len(training) + 1):
    training.set_epoch(epoch)
    batches = accelerator.skip_first_batches(training, skipped) if epoch == first_epoch and skipped else training
    for batch in batches:
        loss = model(batch)
        accelerator.backward(loss)
        optimizer.step()
        scheduler.step()
        optimizer.zero_grad()
        step += 1
        probe.loss(step, loss.item())
        probe.step(step)
        if step % probe.EVERY == 0:
            model.eval()
            with torch.no_grad():
                losses = [accelerator.gather(model(rows)).mean() for rows in held_out]
            accelerator.print(f"step {step}: validation loss {torch.stack(losses).mean():.3f}")
            model.train()
            accelerator.save_state(f"out/step_{step}")
        if step >= probe.STEPS:
            break

probe.done(model)
accelerator.end_training()
