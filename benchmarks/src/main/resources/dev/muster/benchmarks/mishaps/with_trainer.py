"""Hugging Face's Trainer. Given the argument `own`, it saves and loads its own checkpoints."""

from __future__ import annotations

import sys
from typing import Any

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments
from transformers.trainer_utils import get_last_checkpoint

import probe  # isort: skip
import task  # isort: skip

OWN = "own" in sys.argv


class Model(task.Model):
    def forward(self, x: torch.Tensor) -> Any:
        return {"loss": super().forward(x)}


class Probe(TrainerCallback):
    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if state.global_step:
            probe.at("RESUME", getattr(state, "updates" if task.KEYS_RENAMED else "global_step"))

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        probe.at("STEP", state.global_step)

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        probe.at("SAVE", state.global_step)


arguments = TrainingArguments(
    "out",
    max_steps=task.STEPS,
    per_device_train_batch_size=task.BATCH,
    learning_rate=0.01,
    save_strategy="steps" if OWN else "no",
    save_steps=task.SAVE_EVERY,
    use_cpu=True,
    disable_tqdm=True,
    report_to="none",
)
model = Model(dropout=0.0 if OWN else 0.1)
trainer = Trainer(model, arguments, train_dataset=[{"x": row} for row in task.rows()], callbacks=[Probe])
probe.at("SETUP")
trainer.train(resume_from_checkpoint=get_last_checkpoint("out") if OWN else None)
probe.finish(model)
