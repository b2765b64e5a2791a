"""Lightning, which ends the training itself after SIGTERM."""

from typing import Any

import torch
from ending import STEPS, Net, is_asked, run, save
from lightning import LightningModule, Trainer


def train() -> None:
    class Module(LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.net = Net(8, 8)

        def training_step(self, batch: torch.Tensor) -> Any:
            return self.net(batch)["loss"]

        def on_train_batch_end(self, *_: Any) -> None:
            if is_asked():
                save()  # Lightning itself ends the training

        def configure_optimizers(self) -> torch.optim.Optimizer:
            return torch.optim.AdamW(self.parameters())

    quiet = {"logger": False, "enable_progress_bar": False, "enable_model_summary": False}
    Trainer(max_steps=STEPS, accelerator="cpu", devices=2, strategy="ddp", **quiet).fit(Module(), torch.utils.data.DataLoader(torch.ones(64, 8)))


run(train)
