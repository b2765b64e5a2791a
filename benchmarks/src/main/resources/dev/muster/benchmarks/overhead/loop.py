"""A DDP loop, which resumes from its own checkpoint if it writes any."""

import os
from typing import Any

import observer
import torch
import torch.distributed as dist
import workload
from torch.nn.parallel import DistributedDataParallel

model, samples = workload.load()
optimizer = workload.optimizer(model)


def train() -> None:
    dist.init_process_group("gloo")
    saved: dict[str, Any] = torch.load("saved.pt") if os.path.exists("saved.pt") else {}
    if saved:
        model.load_state_dict(saved.pop("model"))
        optimizer.load_state_dict(saved.pop("optimizer"))
    parallel = DistributedDataParallel(model)
    for step in range(saved.get("step", 0), workload.STEPS):
        workload.update(parallel, optimizer, samples, step, dist.get_rank())
        if workload.SAVE_EVERY and (step + 1) % workload.SAVE_EVERY == 0 and dist.get_rank() == 0:
            torch.save({"model": model.state_dict(), "optimizer": optimizer.state_dict(), "step": step + 1}, "saved.pt~")
            os.replace("saved.pt~", "saved.pt")
        if observer.is_last(step + 1, model):
            break


if __name__ == "__main__":
    train()
