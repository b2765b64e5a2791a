"""Takes its GPU at once, and ends once a file `end` exists."""

import time
from pathlib import Path

import muster
import torch


def train(run):
    run.restore(model=torch.nn.Linear(1, 1).to(run.device))
    for _ in run.steps():
        ends = torch.tensor([float(Path("end").exists())], device=run.device)
        torch.distributed.all_reduce(ends)
        if ends.item():
            break
        time.sleep(0.1)


torch.ones(1, device="cuda")
muster.elastic(train)
