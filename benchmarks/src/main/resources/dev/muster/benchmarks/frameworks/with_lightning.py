"""Lightning's Trainer, which resumes from its last checkpoint."""

from __future__ import annotations

from typing import Any

import lightning
import probe
import task
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from torch.utils.data import DataLoader


class Module(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.model = task.LanguageModel()
        probe.watch(self.model)

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        loss = self.model(batch)
        self.log("loss", loss)
        probe.loss(self.global_step + 1, loss.item())
        return loss

    def on_train_batch_end(self, *_: Any) -> None:
        probe.step(self.global_step)

    def validation_step(self, batch: torch.Tensor) -> None:
        self.log("validation_loss", self.model(batch), sync_dist=True)

    def configure_optimizers(self) -> Any:
        optimizer = torch.optim.AdamW(self.parameters(), lr=1e-3)
        return [optimizer], [{"scheduler": torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.995), "interval": "step"}]


lightning.seed_everything(1)
module = Module()
trainer = lightning.Trainer(
    accelerator="cpu",
    devices=2,
    strategy="ddp",
    max_steps=probe.STEPS,
    val_check_interval=probe.EVERY,
    check_val_every_n_epoch=None,
    callbacks=[ModelCheckpoint("out", every_n_train_steps=probe.EVERY, save_last=True)],
    enable_progress_bar=False,
)
training = DataLoader(task.rows(752, 1), task.BATCH, shuffle=True)
trainer.fit(module, training, DataLoader(task.rows(32, 2), task.BATCH), ckpt_path="last")
probe.done(module)
