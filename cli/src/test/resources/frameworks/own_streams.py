"""Each rank of a Lightning script shuffles its own part of a stream without a seed. The model counts how often it has seen each sample."""

import os
import random
import time
from pathlib import Path

import lightning
import probe
import torch
from torch.utils.data import DataLoader, IterableDataset

SAMPLES = 96


class Stream(IterableDataset):
    def __init__(self, rank: int, world_size: int) -> None:
        self.files = list(range(rank, SAMPLES, world_size))
        random.SystemRandom().shuffle(self.files)

    def __iter__(self):
        yield from random.Random().sample(self.files, len(self.files))


class Counting(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.counts = torch.nn.Parameter(torch.zeros(SAMPLES))

    def train_dataloader(self) -> DataLoader:
        return DataLoader(Stream(self.global_rank, self.trainer.world_size), 2)

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        return -self.counts[batch].sum() * self.trainer.world_size

    def on_train_batch_end(self, *_: object) -> None:
        probe.step(self.global_step)
        if self.global_step >= 14 and not Path("stopped").exists():
            time.sleep(1)  # leaves the test ten seconds for its stop

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.SGD(self.parameters(), lr=1)


model = Counting()
quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"), False)
lightning.Trainer(accelerator="cpu", devices=int(os.environ["LOCAL_WORLD_SIZE"]), max_epochs=1, **quiet).fit(model)
if model.global_rank == 0:
    Path("counts").write_text(f"{sorted(set(model.counts.tolist()))}\n")
