"""Trainer, with a callback that saves when it is asked to."""

from typing import Any

import torch
from ending import STEPS, Net, is_asked, run, save
from transformers import Trainer, TrainerCallback, TrainingArguments


def train() -> None:
    class Saves(TrainerCallback):
        def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
            if is_asked():
                control.should_save = control.should_training_stop = True
                save()

    args = TrainingArguments("out", max_steps=STEPS, use_cpu=True, disable_tqdm=True, report_to="none")
    Trainer(Net(8, 8), args, train_dataset=[{"x": x, "labels": x} for x in torch.ones(256, 8)], callbacks=[Saves]).train()


run(train)
