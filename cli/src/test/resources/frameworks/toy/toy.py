"""A training framework that knows nothing of Muster, and loads much faster than a real one."""

import os

import torch
import torch.distributed as dist

VERSION = int(os.environ.get("TOY_VERSION", "1"))


class Trainer:
    def __init__(self, model, data, on_step):
        if not dist.is_initialized():
            dist.init_process_group("gloo")
        self.model, self.data, self.on_step = model, data, on_step
        self.rank, self.world_size = dist.get_rank(), dist.get_world_size()
        self.optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)

    def fit(self, steps):
        self.loop(range(steps))

    def loop(self, steps):
        ddp = torch.nn.parallel.DistributedDataParallel(self.model)
        for step in steps:
            rows = self.data[(step * 12 + torch.arange(12)) % len(self.data)][self.rank :: self.world_size]
            self.optimizer.zero_grad()
            (ddp(rows) - rows).square().mean().backward()
            self.optimizer.step()
            self.on_step(step + 1)

    def evaluate(self):
        loss = (self.model.eval()(self.data[self.rank]) - self.data[self.rank]).square().mean().detach()
        self.model.train()
        dist.all_reduce(loss)
        return loss.item()
