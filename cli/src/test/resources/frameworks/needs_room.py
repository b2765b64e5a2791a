"""Trainer with a state of 60 MB, which keeps only its last weights, of 20 MB, in `runs`. A loader worker passes batches of 8 MB."""

from __future__ import annotations

import torch
from transformers import Trainer, TrainingArguments


class Net(torch.nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.layer = torch.nn.Linear(1000, 5000)

    def forward(self, rows: torch.Tensor) -> dict[str, torch.Tensor]:
        return {"loss": self.layer(rows[:, 0]).square().mean()}


torch.multiprocessing.set_start_method("fork")  # or the loader's worker would run this script
args = TrainingArguments(
    "runs/out",
    max_steps=34,
    save_steps=8,
    save_only_model=True,
    save_total_limit=1,
    dataloader_num_workers=1,
    dataloader_prefetch_factor=1,
    use_cpu=True,
    disable_tqdm=True,
    report_to="none",
)
trainer = Trainer(Net(), args, train_dataset=[{"rows": torch.rand(250, 1000)}] * 512)
trainer.train()
trainer.save_model("runs/final")
print("saved the final model")
