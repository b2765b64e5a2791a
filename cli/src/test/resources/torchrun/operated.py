"""A wrapped loop that waits in step N while a file `hold-N` exists, and compares its parameters with a plain computation."""

import argparse
import sys
import time
from pathlib import Path

import muster
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float, default=0.01)
parser.add_argument("--switched", type=int, help="the step after which the learning rate was changed")
parser.add_argument("--width", type=int, default=4)
options = parser.parse_args()
STEPS = 60


def build(lr):
    torch.manual_seed(0)
    model = torch.nn.Linear(options.width, 1)
    optimizer = torch.optim.AdamW(model.parameters(), lr=lr)
    return model, optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: 1 / (1 + step / 50))


def check(trained):
    model, optimizer, scheduler = build(0.01)
    generators = [torch.Generator().manual_seed(rank) for rank in range(2)]
    for step in range(STEPS):
        if step == options.switched:
            scheduler.base_lrs = [options.lr]
            optimizer.param_groups[0]["lr"] = options.lr * (1 / (1 + step / 50))
        optimizer.zero_grad()
        for generator in generators:
            ((model(torch.rand(4, generator=generator)) - 1).square().sum() / 2).backward()
        optimizer.step()
        scheduler.step()
    print("as the plain computation:", all(map(torch.equal, model.parameters(), trained.parameters())))


def main():
    dist.init_process_group("gloo")
    model, optimizer, scheduler = build(options.lr)
    ddp = DistributedDataParallel(model)
    torch.manual_seed(dist.get_rank())
    for step in muster.resumable(range(STEPS)):
        while Path(f"hold-{step + 1}").exists():
            if getattr(getattr(sys.modules.get("muster._recovery.stop"), "_stop", None), "_halted", False):
                Path(f"halted-{step + 1}-{dist.get_rank()}").touch()  # the test lets the step end only then
            time.sleep(0.05)
        optimizer.zero_grad()
        (ddp(torch.rand(options.width)) - 1).square().sum().backward()
        optimizer.step()
        scheduler.step()
        time.sleep(0.05)
    if dist.get_rank() == 0:
        check(model)
    dist.destroy_process_group()


main()
