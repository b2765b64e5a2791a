"""Lightning with the DeepSpeed, the FSDP or the DDP strategy. The first two need GPUs."""

import sys

import lightning
import torch
import torchmetrics
from fp8_layer import Scaling
from lightning.pytorch.strategies import DeepSpeedStrategy, FSDPStrategy
from resumed_probe import done, step, zero_config
from torch import nn

WORDS = set(sys.argv[1:])
WIDTH = 4096 if "wide" in WORDS else 8


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(nn.Linear(8, WIDTH), Scaling() if "fp8" in WORDS else nn.Tanh(), nn.Linear(WIDTH, 8))
        self.losses, self.validations = [], []
        self.scores = torchmetrics.CatMetric() if "scores" in WORDS else None

    def training_step(self, batch):
        loss = (self.layers(batch + torch.rand(8).to(batch)) - batch).square().mean()
        self.log("loss", loss, on_step=False, on_epoch=True)
        if self.scores is not None:
            self.scores.update(loss.detach().repeat(50_000))
        return loss

    def validation_step(self, batch):
        self.validations.append(self.global_step)

    def on_train_batch_end(self, outputs, batch, index):
        if index % 2:
            step(self.global_step)

    def on_train_epoch_end(self):
        self.losses.append(self.trainer.callback_metrics["loss"].item())
        if self.scores is not None:
            self.losses.append(self.scores.compute().sum().item())
            self.scores.reset()

    def on_train_end(self):
        done(self, self.losses, self.validations)

    def configure_optimizers(self):
        optimizer = torch.optim.AdamW(self.parameters(), lr=0.01)
        return [optimizer], [{"scheduler": torch.optim.lr_scheduler.StepLR(optimizer, 3), "interval": "step"}]


lightning.seed_everything(0)
config, rows = zero_config(WORDS), torch.randn(32, 8)
strategy = DeepSpeedStrategy(config=config) if config else FSDPStrategy(state_dict_type="sharded" if "sharded" in WORDS else "full")
strategy = "ddp" if "ddp" in WORDS else strategy
trainer = lightning.Trainer(
    max_epochs=3, devices=2, strategy=strategy, accumulate_grad_batches=2, val_check_interval=4, logger=False, enable_progress_bar=False
)
trainer.fit(Module(), torch.utils.data.DataLoader(rows, 2, shuffle=True), torch.utils.data.DataLoader(rows[:4], 2))
