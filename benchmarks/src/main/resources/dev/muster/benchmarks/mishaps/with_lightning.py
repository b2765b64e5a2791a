"""Lightning's Trainer, which never loads a checkpoint of its own."""

from __future__ import annotations

from typing import Any

import lightning
import torch

import probe  # isort: skip
import task  # isort: skip


class Module(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.model = task.Model(dropout=0.1)

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        probe.at("STEP", self.global_step)
        return self.model(batch)

    def configure_optimizers(self) -> Any:
        optimizer, schedule = task.optimize(self)
        return [optimizer], [{"scheduler": schedule, "interval": "step"}]


module = Module()
trainer = lightning.Trainer(
    accelerator="cpu", devices=2, strategy="ddp", max_steps=task.STEPS, logger=False, enable_progress_bar=False, enable_model_summary=False
)
loader = torch.utils.data.DataLoader(task.rows(), task.BATCH, shuffle=True)
probe.at("SETUP")
trainer.fit(module, loader)
probe.finish(module)
