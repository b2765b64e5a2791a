"""A Lightning script whose result depends on every kind of state: dropout, data order, schedulers, metrics and callbacks.

The argument `fsdp` shards the model. It waits for a stop after step $STOP_AT.
"""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path
from typing import Any

import lightning.pytorch as lightning
import probe
import torch
import torchmetrics
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, TensorDataset, random_split


def await_stop() -> None:
    """Until the order to halt has reached this rank, so that training cannot end before it."""
    Path("awaits-stop").touch()
    worker = sys.modules["muster._agent.script"].session._worker
    while not worker.agent.halts(worker.form["generation"]):
        time.sleep(0.01)


class Data(lightning.LightningDataModule):
    def setup(self, stage: str) -> None:
        probe.append("setups.log", os.getpid())
        inputs = torch.randn(176, 16)
        self.training, self.validation = random_split(TensorDataset(inputs, (inputs.sum(1) > 0).long()), [144, 32])

    def train_dataloader(self) -> DataLoader[Any]:
        return DataLoader(self.training, batch_size=4, shuffle=True)

    def val_dataloader(self) -> DataLoader[Any]:
        return DataLoader(self.validation, batch_size=4)


class Classifier(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(16, 32), torch.nn.BatchNorm1d(32), torch.nn.Dropout(0.2), torch.nn.Linear(32, 2))
        self.accuracy = torchmetrics.Accuracy("multiclass", num_classes=2)
        self.validation_losses: list[torch.Tensor] = []
        self.seen = 0.0

    def training_step(self, batch: list[torch.Tensor]) -> torch.Tensor:
        logits = self.layers(batch[0])
        loss = torch.nn.functional.cross_entropy(logits, batch[1])
        self.accuracy(logits, batch[1])
        self.log("accuracy", self.accuracy, on_step=False, on_epoch=True)
        self.log("loss", loss, on_epoch=True, sync_dist=True)
        return loss

    def on_train_batch_end(self, outputs: Any, batch: list[torch.Tensor], index: int) -> None:
        self.seen += float(outputs["loss"]) + float(batch[0].sum())
        probe.step(self.global_step)
        if os.environ.get("STOP_AT") == str(self.global_step):
            await_stop()

    def validation_step(self, batch: list[torch.Tensor], index: int) -> None:
        self.validation_losses.append(torch.nn.functional.cross_entropy(self.layers(batch[0]), batch[1]))
        probe.mark(f"validating={self.current_epoch}.{index}")

    def on_validation_epoch_end(self) -> None:
        self.log("validation_loss", torch.stack(self.validation_losses).mean(), sync_dist=True)
        self.validation_losses.clear()

    def configure_optimizers(self) -> Any:
        optimizer = torch.optim.AdamW(self.parameters(), lr=0.03)
        decay = 1 - 1 / self.trainer.estimated_stepping_batches
        each_step = {"scheduler": lr_scheduler.ExponentialLR(optimizer, decay), "interval": "step"}
        on_plateau = {"scheduler": lr_scheduler.ReduceLROnPlateau(optimizer, patience=0, threshold=0.3), "monitor": "validation_loss"}
        return [optimizer], [each_step, lr_scheduler.StepLR(optimizer, 1, 0.9), on_plateau]


class Sharded(Classifier):
    """Nothing synchronizes its buffers."""

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("input_sum", torch.zeros(16))

    def on_train_batch_start(self, batch: list[torch.Tensor], index: int) -> None:
        self.input_sum += batch[0].sum(0)

    def configure_model(self) -> None:
        from torch.distributed.fsdp import fully_shard

        for layer in (self.layers[0], self.layers):
            fully_shard(layer, mesh=self.device_mesh["data_parallel"])


class Checkpoints(lightning.callbacks.ModelCheckpoint):
    def _save_checkpoint(self, trainer: lightning.Trainer, filepath: str) -> None:
        super()._save_checkpoint(trainer, filepath)
        probe.mark(f"saved={trainer.current_epoch}")


lightning.seed_everything(1)
with open("versions.log", "a", encoding="utf-8") as versions:
    print(lightning.__name__, lightning.__version__, file=versions)
sharded = "fsdp" in sys.argv
model = Sharded() if sharded else Classifier()
checkpoints = Checkpoints(monitor="validation_loss", save_top_k=-1)
stopping = lightning.callbacks.EarlyStopping("validation_loss", patience=9)
trainer = lightning.Trainer(
    accelerator="cpu",
    devices=2,
    strategy=lightning.strategies.ModelParallelStrategy(data_parallel_size=2, tensor_parallel_size=1) if sharded else "auto",
    max_epochs=4,
    accumulate_grad_batches=2,
    callbacks=[checkpoints, stopping],
    logger=lightning.loggers.CSVLogger("logs"),
    log_every_n_steps=1,
)
trainer.fit(model, Data())
trainer.strategy.barrier()
files = sorted(str(path) for path in Path("logs").rglob("[a-z]*.c*"))
logged = Path("logs/lightning_logs/version_0/metrics.csv").read_text(encoding="utf-8")
probe.done(model, [model.seen, float(checkpoints.best_model_score), stopping.wait_count, files, logged])
