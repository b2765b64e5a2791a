"""Trainer, which resumes from its own checkpoint if it writes any."""

import os
from typing import Any

import observer
import workload
from transformers import Trainer, TrainerCallback, TrainingArguments
from transformers.trainer_utils import get_last_checkpoint

model, samples = workload.load()


class Observer(TrainerCallback):
    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if observer.is_last(state.global_step, model):
            control.should_training_stop = True


def train(use_cpu: bool = True, **options: Any) -> None:
    arguments = TrainingArguments(
        "out",
        max_steps=workload.STEPS,
        per_device_train_batch_size=workload.BATCH,
        logging_steps=10,
        save_strategy="steps" if workload.SAVE_EVERY else "no",
        save_steps=workload.SAVE_EVERY,
        save_total_limit=2,
        disable_tqdm=True,
        report_to="none",
        use_cpu=use_cpu,
        **options,
    )
    checkpoint = get_last_checkpoint("out") if os.path.isdir("out") else None
    Trainer(model, arguments, train_dataset=samples, callbacks=[Observer()]).train(resume_from_checkpoint=checkpoint)


if __name__ == "__main__":
    train()
