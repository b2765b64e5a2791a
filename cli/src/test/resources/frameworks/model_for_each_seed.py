"""Trains three models in turn, and fails if one stays in memory. The argument is a seed whose training raises an error."""

from __future__ import annotations

import contextlib
import gc
import sys
import weakref
from typing import Any

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments


class Net(torch.nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.layer = torch.nn.Linear(4, 4)

    def forward(self, row: torch.Tensor) -> dict[str, torch.Tensor]:
        return {"loss": self.layer(row).square().mean()}

    def collate(self, rows: list[dict[str, torch.Tensor]]) -> dict[str, torch.Tensor]:
        """Like `DataCollatorForSeq2Seq`, it knows the model."""
        return {"row": torch.stack([each["row"] for each in rows])}


class Diverges(TrainerCallback):
    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if state.global_step == 10 and str(args.seed) in sys.argv[1:]:
            raise FloatingPointError


def train(seed: int) -> list[weakref.ref[torch.Tensor]]:
    model, data = Net(), [{"row": row} for row in torch.rand(48, 4)]
    args = TrainingArguments(f"out{seed}", seed=seed, max_steps=12, save_strategy="no", use_cpu=True, disable_tqdm=True, report_to="none")
    trainer = Trainer(model, args, train_dataset=data, data_collator=model.collate, callbacks=[Diverges])
    with contextlib.suppress(FloatingPointError):
        trainer.train()
    return [weakref.ref(model.layer.weight), weakref.ref(trainer.optimizer.state[model.layer.weight]["exp_avg"])]


for seed in range(3):
    tensors = train(seed)
    gc.collect()
    assert [each() is None for each in tensors] == [True, True], f"the training with seed {seed} is still in memory"
