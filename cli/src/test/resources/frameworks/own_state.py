"""Trainer with the habits that the arguments name, each of which decides whose state or whose folder a new process gets."""

import os
import sys
import time
from pathlib import Path

import probe
import torch
import torch.distributed as dist
from transformers import Trainer, TrainerCallback, TrainingArguments

WORDS = set(sys.argv[1:])


class Model(torch.nn.Module):
    def __init__(self, classes):
        super().__init__()
        self.body, self.head = torch.nn.Linear(4, 4), torch.nn.Linear(4, classes)

    def forward(self, features):
        return {"loss": (self.head(self.body(features)) - 1).square().mean()}


class Steps(TrainerCallback):
    def __init__(self, before):
        self.before = before

    def on_step_end(self, args, state, control, **_):
        probe.step(self.before + state.global_step)
        if str(self.before + state.global_step) == os.environ.get("FAILS_AT"):
            raise RuntimeError("the first start ends here")


def train(fold, folder, rate=0.01):
    torch.manual_seed(fold)
    steps = 24 if "longer" in WORDS else 12
    args = TrainingArguments(folder, max_steps=steps, save_steps=4, learning_rate=rate, use_cpu=True, disable_tqdm=True, report_to=[])
    rows = torch.tensor(int(Path("rows.txt").read_text()) if "reads" in WORDS else 64)
    if "gathers" in WORDS:
        offers = [rows.clone(), rows.clone()]
        dist.gather(rows - args.process_index, None if args.process_index else offers)
        rows = min(offers)
        dist.broadcast(rows, 0)
    data = [{"features": row} for row in torch.randn(int(rows), 4)]
    model = Model(2 + args.process_index if "heads" in WORDS else 2)
    if "heads" in WORDS:
        torch.nn.parallel.DistributedDataParallel._set_params_and_buffers_to_ignore_for_model(model, ["head.weight", "head.bias"])
    Trainer(model, args, train_dataset=data, callbacks=[Steps(12 * fold)]).train()
    return model


def finish(number):
    open(f"finished{number}", "w").close()
    if number == 0 and os.path.exists("breaks"):
        dist.barrier()
        raise RuntimeError("the first start ends between the trainings")


if "folds" in WORDS:
    for fold in range(2):
        if not os.path.exists(f"finished{fold}"):
            model = train(fold, "out")
            finish(fold)
    probe.done(model)
elif "rates" in WORDS:
    if not os.path.exists("finished0"):
        train(0, "out")
        finish(0)
    probe.done(train(0, "out", rate=0.02))
else:
    folder = f"out/{time.time():.6f}" if "dated" in WORDS else "out"
    if "refuses" in WORDS and os.path.exists("out/marker"):
        raise RuntimeError("out holds an earlier run")
    while "counts" in WORDS and os.path.exists(f"{folder}/marker"):
        folder += "2"
    os.makedirs(folder, exist_ok=True)
    if {"refuses", "counts"} & WORDS:
        Steps.on_save = lambda *_, **__: open("out/marker", "w").close()
    model = train(0, folder)
    probe.done(model, [] if dist.get_rank() else sorted(os.listdir(folder)))
