"""A Trainer script with many habits of real ones. Its result has all that they leave behind."""

import collections
import importlib
import json
import os
import random
import sys
from pathlib import Path

import probe
import torch
from transformers import Trainer, TrainerCallback, TrainingArguments

args = TrainingArguments(
    "out", max_steps=24, save_steps=6, logging_steps=2, learning_rate=0.01, use_cpu=True, disable_tqdm=True, remove_unused_columns=False
)
os.system("rm -rf out/checkpoint-*")
with args.main_process_first():
    if not os.path.exists("penalty.py"):
        Path("penalty.py").write_text("WEIGHT = 0.1\n")
        Path("settings.json").write_text('{"decay": 0.9}')
        Path("labels.json").write_text(json.dumps(list({f"topic {number}" for number in range(12)})))
sys.path.append(os.getcwd())
penalty = importlib.import_module("penalty")
labels, in_a_set = json.loads(Path("labels.json").read_text()), list({f"topic {number}" for number in range(12)})
decay = json.loads(Path("settings.json").read_text())["decay"]
seen = 0

torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.5), torch.nn.Linear(8, 4))
optimizer = torch.optim.AdamW(model[2].parameters(), 0.01)
data = [{"x": row} for row in torch.randn(96, 4)]


class Criterion:
    wrapper = None
    normalizer = 1.0

    def __call__(self, x):
        global seen
        seen += int((x > 0).sum())
        output = self.wrapper(x)
        self.normalizer = decay * self.normalizer + 0.1 * float(x.abs().mean())
        return ((output - x).square().mean() + penalty.WEIGHT * output.square().mean()) / self.normalizer


class OwnTrainer(Trainer):
    criterion = Criterion()

    def compute_loss(self, model, inputs, **_):
        self.criterion.wrapper = self.criterion.wrapper or model
        return self.criterion(inputs["x"])


class Habits(TrainerCallback):
    def __init__(self):
        self.shadow = {name: weight.detach().clone() for name, weight in model.named_parameters()}
        self.dice, self.counts = random.Random(1), collections.Counter()

    def on_train_begin(self, args, state, control, **_):
        if state.is_world_process_zero:
            self.table = open("steps.csv", "w", buffering=1)  # noqa: SIM115
            print("step", file=self.table)

    def on_epoch_begin(self, args, state, control, **_):
        if int(state.epoch) == 1:
            optimizer.add_param_group({"params": model[0].parameters(), "lr": 0.003})
            args.max_grad_norm = 0.1

    def on_step_begin(self, args, state, control, **_):
        model[1].p *= 0.9 + 0.1 * self.dice.random()
        if state.global_step == 2:
            Path("penalty.py").write_text("WEIGHT = 50.0\n")
            Path("settings.json").write_text('{"decay": 0.1}')

    def on_step_end(self, args, state, control, **_):
        self.counts[state.global_step % 3] += 1
        for name, weight in model.named_parameters():
            self.shadow[name].data.lerp_(weight.data, 0.05)
        probe.step(state.global_step)

    def on_save(self, args, state, control, **_):
        if state.is_world_process_zero:
            print(state.global_step, file=self.table)


habits = Habits()
schedule = torch.optim.lr_scheduler.StepLR(optimizer, 5, 0.9)
OwnTrainer(model, args, train_dataset=data, callbacks=[habits], optimizers=(optimizer, schedule)).train()
torch.distributed.barrier()
same_order = "MUSTER_RUN_ID" not in os.environ or in_a_set == labels == json.loads(Path("labels.json").read_text())
average = [float(each.double().sum()) for each in habits.shadow.values()]
probe.done(model, [average, seen, dict(habits.counts), same_order, sorted(os.listdir("out")), Path("steps.csv").read_text()])
