"""Hugging Face Trainer with what real scripts have: random masks, callbacks with state, a best model, TensorBoard."""

import glob
import os
import random

import torch
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from transformers import EarlyStoppingCallback, LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments, set_seed
from transformers.trainer_utils import get_last_checkpoint

# isort: split
import probe  # last: what is imported after it is not preloaded


class Decay(TrainerCallback):
    """Changes the model by a count that only an attribute holds."""

    def __init__(self):
        self.begun = self.evaluations = 0
        self.losses = []

    def on_train_begin(self, args, state, control, **_):
        self.begun += 1

    def on_step_end(self, args, state, control, model, **_):
        with torch.no_grad():
            model.lm_head.weight.mul_(1 - 0.001 * self.evaluations)
        probe.step(state.global_step)

    def on_log(self, args, state, control, logs, **_):
        if state.is_world_process_zero and "loss" in logs:
            self.losses.append(logs["loss"])

    def on_prediction_step(self, args, state, control, **_):
        probe.mark(f"evaluating-{state.global_step}")

    def on_evaluate(self, args, state, control, **_):
        self.evaluations += 1


class Saving(Trainer):
    def _save_optimizer_and_scheduler(self, output_dir):
        probe.mark(f"saving-{self.state.global_step}")
        super()._save_optimizer_and_scheduler(output_dir)

    def training_step(self, *arguments, **named):
        probe.mark(f"computing-{self.state.global_step + 1}")
        return super().training_step(*arguments, **named)


def collate(rows):
    tokens = torch.stack([row["input_ids"] for row in rows])[:, : random.randint(8, 16)]
    return {"input_ids": tokens.masked_fill(torch.rand(tokens.shape) < 0.1, 63), "labels": tokens}


def plotted():
    folders = glob.glob("out/runs/*")
    return [[(each.step, each.value) for each in EventAccumulator(folder).Reload().Scalars("train/loss")] for folder in folders]


set_seed(1)
data = [{"input_ids": row} for row in torch.randint(32, (200, 16))]
sizes = {"vocab_size": 64, "hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 2, "num_attention_heads": 2}
model = LlamaForCausalLM(LlamaConfig(attention_dropout=0.1, **sizes))
args = TrainingArguments(
    "out",
    num_train_epochs=9,  # of 11 steps; it stops early
    per_device_train_batch_size=4,
    gradient_accumulation_steps=2,
    learning_rate=1e-2,
    warmup_steps=5,
    logging_steps=3,
    eval_strategy="epoch",
    save_strategy="epoch",
    save_total_limit=2,
    load_best_model_at_end=True,
    use_cpu=not torch.cuda.is_available(),
    report_to="tensorboard",
)
decay = Decay()
callbacks = [decay, EarlyStoppingCallback(4, early_stopping_threshold=1.0)]
trainer = Saving(model, args, collate, train_dataset=data[32:], eval_dataset=data[:32], callbacks=callbacks)
result = trainer.train(resume_from_checkpoint=get_last_checkpoint("out") if os.path.isdir("out") else None)
history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
closing = trainer.evaluate()["eval_loss"]
if trainer.is_world_process_zero():
    history += [closing, result.training_loss, decay.begun, decay.losses, plotted(), sorted(glob.glob("out/checkpoint*/*"))]
probe.done(model, history)
