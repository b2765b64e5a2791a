"""A Lightning script that resumes from its own checkpoints, as it has to under torchrun."""

from __future__ import annotations

import os
from typing import Any

import lightning
import probe
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from torch.utils.data import DataLoader, TensorDataset


class Regression(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Dropout(0.2), torch.nn.Linear(16, 1))
        self.register_buffer("losses", torch.zeros(20))
        if os.environ.get("HAS_GENERATOR"):
            self.calls = (number for number in range(1000))

    def training_step(self, batch: list[torch.Tensor]) -> torch.Tensor:
        if hasattr(self, "calls"):
            next(self.calls)
        loss = torch.nn.functional.mse_loss(self.layers(batch[0]), batch[1])
        self.losses[self.global_step] = self.all_gather(loss.detach()).mean()
        return loss

    def on_train_batch_end(self, *_: Any) -> None:
        probe.step(self.global_step)

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.AdamW(self.parameters())


lightning.seed_everything(1)
model, inputs = Regression(), torch.randn(80, 8)
saver = ModelCheckpoint("saved", save_last=True, every_n_train_steps=7)
trainer = lightning.Trainer(accelerator="cpu", devices=2, max_epochs=2, callbacks=[saver], logger=False, enable_progress_bar=False)
trainer.fit(model, DataLoader(TensorDataset(inputs, inputs.sum(1, True)), 4, shuffle=True), ckpt_path="last")
probe.done(model, model.losses.tolist())
