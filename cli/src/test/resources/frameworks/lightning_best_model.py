"""Leaves its folders to Lightning, validates within the epoch, and reads that metric at the epoch's end.

While the file `hold` exists, a step after the validation of the third epoch waits for SIGTERM.
"""

import csv
import os
import time
from pathlib import Path
from typing import Any

import lightning
import probe
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.loggers import CSVLogger

HELD_STEP = 22


class Net(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.layer = torch.nn.Linear(8, 8)

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        while self.global_step + 1 == HELD_STEP and os.path.exists("hold"):
            time.sleep(0.02)
        time.sleep(0.1 if os.path.exists("slow") and self.global_step >= HELD_STEP - 1 else 0)
        return (self.layer(batch) - batch).square().mean()

    def on_train_batch_end(self, *_: Any) -> None:
        probe.step(self.global_step)

    def validation_step(self, batch: torch.Tensor) -> None:
        self.log("valid", float(self.current_epoch), sync_dist=True)  # the first epoch is the best

    def configure_optimizers(self) -> Any:
        optimizer = torch.optim.AdamW(self.parameters())
        plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer, patience=0)
        return {"optimizer": optimizer, "lr_scheduler": {"scheduler": plateau, "monitor": "valid"}}


lightning.seed_everything(0)
net, best, logger = Net(), ModelCheckpoint(monitor="valid", save_last=True), CSVLogger("logs")
loader = torch.utils.data.DataLoader(torch.randn(64, 8), batch_size=4, shuffle=True)
quiet = {"enable_progress_bar": False, "enable_model_summary": False, "num_sanity_val_steps": 0}
trainer = lightning.Trainer(max_epochs=6, val_check_interval=5, accelerator="cpu", devices=2, strategy="ddp", callbacks=best, logger=logger, **quiet)
trainer.fit(net, loader, loader)
trainer.strategy.barrier()
rows = list(csv.DictReader(Path(logger.log_dir, "metrics.csv").read_text(encoding="utf-8").splitlines()))
probe.done(net, (os.path.relpath(best.best_model_path), os.listdir("logs/lightning_logs"), [(row["step"], row["valid"]) for row in rows]))
