"""A loop on Lightning Fabric, which resumes from its last `fabric.save`."""

import itertools
import os

import probe
import task
import torch
from lightning.fabric import Fabric
from torch.utils.data import DataLoader

fabric = Fabric(accelerator="cpu", devices=2, strategy="ddp")
fabric.launch()
fabric.seed_everything(1)
model = task.LanguageModel()
probe.watch(model)
model, optimizer = fabric.setup(model, torch.optim.AdamW(model.parameters(), lr=1e-3))
scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.995)
training, held_out = fabric.setup_dataloaders(
    DataLoader(task.rows(752, 1), task.BATCH, shuffle=True), DataLoader(task.rows(32, 2), task.BATCH)
)

state = {"model": model, "optimizer": optimizer, "scheduler": scheduler}
step = fabric.load("out/last.ckpt", state)["step"] if os.path.exists("out/last.ckpt") else 0
first_epoch, skipped = divmod(step, len(training))

for epoch in range(first_epoch, probe.STEPS // len(training) + 1):
    for batch in itertools.islice(training, skipped, None) if epoch == first_epoch and skipped else training:
        loss = model(batch)
        fabric.backward(loss)
        optimizer.step()
        scheduler.step()
        optimizer.zero_grad()
        step += 1
        probe.loss(step, loss.item())
        probe.step(step)
        if step % probe.EVERY == 0:
            model.eval()
            with torch.no_grad():
                losses = [fabric.all_reduce(model(rows)) for rows in held_out]
            fabric.print(f"step {step}: validation loss {torch.stack(losses).mean():.3f}")
            model.train()
            fabric.save("out/last.ckpt", {**state, "step": step})
        if step >= probe.STEPS:
            break

probe.done(model)
