"""A training framework that knows nothing of Muster, and loads much faster than a real one."""

import os

import torch
import torch.distributed as dist

VERSION = int(os.environ.get("TOY_VERSION", "1"))


class Trainer:
    def __init__(self, model, data, on_step):
        self.device = torch.device(f"cuda:{os.environ['LOCAL_RANK']}" if torch.cuda.is_available() else "cpu")
        if self.device.type == "cuda":
            torch.cuda.set_device(self.device)
        self.model, self.data, self.on_step = model.to(self.device), data, on_step
        self.rank, self.world_size = dist.get_rank(), dist.get_world_size()
        self.optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)

    def fit(self, steps):
        self.loop(range(steps))

    def loop(self, steps):
        ddp = torch.nn.parallel.DistributedDataParallel(self.model)
        for step in steps:
            rows = self.data[(step * 12 + torch.arange(12)) % len(self.data)][self.rank :: self.world_size].to(self.device)
            self.optimizer.zero_grad()
            (ddp(rows) - rows).square().mean().backward()
            self.optimizer.step()
            self.on_step(step + 1)

    def evaluate(self):
        row = self.data[self.rank].to(self.device)
        loss = (self.model.eval()(row) - row).square().mean().detach()
        self.model.train()
        dist.all_reduce(loss)
        return loss.item()
