"""A job with a configuration, data, and a file that it reads and rewrites. It waits in the step that the file `hold` names."""

import json
import os
import sys
import time
from pathlib import Path

import muster
import torch
import torch.distributed as dist

SEED = 7
config = json.loads(Path("config.json").read_text())
Path("progress.json").read_text()
rows = torch.tensor([float(each) for each in Path("data.txt").read_text().split()]).reshape(-1, 1)


def build() -> "tuple[torch.nn.Module, torch.optim.Optimizer]":
    torch.manual_seed(SEED)
    model = torch.nn.Linear(1, 1)
    return model, torch.optim.SGD(model.parameters(), lr=0.01)


def update(step: int, model: torch.nn.Module, optimizer: torch.optim.Optimizer) -> None:
    optimizer.zero_grad()
    (model(rows) - config["target"]).square().mean().backward()
    optimizer.step()
    stepped(step)


def stepped(step: int) -> None:
    if dist.get_rank() == dist.get_world_size() - 1:
        Path("progress.json").write_text(str(step))
        print(f"trained step {step}.", flush=True)
    while os.path.exists(f"hold-{step}"):
        time.sleep(0.01)


def in_place(run: muster.Run) -> None:
    model, optimizer = build()
    run.restore(model=model, optimizer=optimizer)
    for step in run.steps(200):
        update(step, model, optimizer)


def from_memory() -> None:
    dist.init_process_group("gloo")
    model, optimizer = build()
    for step in muster.resumable(range(200)):
        update(step, model, optimizer)
        dist.barrier()


def trainer() -> None:
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Model(torch.nn.Linear):
        def forward(self, x):
            return {"loss": (super().forward(x) - config["target"]).square().mean()}

    class Watch(TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            stepped(state.global_step - 1)

    torch.manual_seed(SEED)
    model = Model(1, 1)
    args = TrainingArguments("out", max_steps=200, save_strategy="no", use_cpu=True, disable_tqdm=True, report_to="none")
    Trainer(model, args, train_dataset=[{"x": row} for row in rows] * 64, callbacks=[Watch]).train()


if sys.argv[1] == "in_place":
    muster.elastic(in_place)
else:
    trainer() if sys.argv[1] == "trainer" else from_memory()
