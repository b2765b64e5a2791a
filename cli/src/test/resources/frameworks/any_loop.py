"""Loops of several shapes in `muster.resumable`. The arguments name the shape and the parallelism. Each makes 24 steps."""

import argparse
import os
import random
import time

import probe
import torch
import torch.distributed as dist
from muster import resumable
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.distributed.optim import ZeroRedundancyOptimizer
from torch.distributed.tensor.parallel import ColwiseParallel, RowwiseParallel, parallelize_module
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader

STEPS = 24


class OwnShards(torch.optim.Optimizer):
    """Averages the gradients itself, and keeps the momentum of every second parameter on each rank."""

    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.05})
        self.calls = 0

    @torch.no_grad()
    def step(self):
        self.calls += 1
        for number, each in enumerate(self.param_groups[0]["params"]):
            owner = number % dist.get_world_size()
            dist.all_reduce(each.grad)
            if owner == dist.get_rank():
                momentum = self.state[each].setdefault("momentum", torch.zeros_like(each)).mul_(0.9).add_(each.grad)
                each.sub_(momentum, alpha=self.param_groups[0]["lr"] / self.calls)
            dist.broadcast(each, owner)


class Meter:
    def __init__(self):
        self.values = []


def build(parallelism):
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.ReLU(), torch.nn.Linear(16, 8), torch.nn.Dropout(0.2))
    if parallelism == "fsdp":
        fully_shard(model, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    elif parallelism == "tp":
        parallelize_module(model, init_device_mesh("cpu", (dist.get_world_size(),)), {"0": ColwiseParallel(), "2": RowwiseParallel()})
    elif parallelism == "own":
        return model, OwnShards(model.parameters())
    else:
        model = DistributedDataParallel(model)
    if parallelism == "zero":
        return model, ZeroRedundancyOptimizer(model.parameters(), torch.optim.AdamW, lr=0.01)
    return model, torch.optim.SGD(model.parameters(), 0.05, 0.9) if parallelism == "ddp" else torch.optim.AdamW(model.parameters(), 0.01)


def one_epoch(model, optimizer, loader, epoch):
    meter, scale = Meter(), random.random()
    for index, batch in enumerate(resumable(loader)):
        loss = scale * model(batch).square().mean()
        loss.backward()
        if index % 2:
            probe.step(epoch * 8 + index // 2 + 1)
            optimizer.step()
            optimizer.zero_grad()
        meter.values.append((index, loss.item()))
    return meter.values


def epochs(model, optimizer, data):
    """Two loops in two functions, with gradient accumulation, a scheduler and a moving average."""
    loader, history = DataLoader(data, 2, shuffle=True), []
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.5)
    average = [torch.zeros(each.shape) for each in model.parameters()]
    for epoch in resumable(range(3)):
        history.append(one_epoch(model, optimizer, loader, epoch))
        scheduler.step()
        average[0] += history[-1][-1][1]
    return history, average[0].sum().item()


def noisy(rows):
    return torch.stack(rows) + torch.rand(1)


def only_epochs(model, optimizer, data):
    loader, step = DataLoader(data, 8, shuffle=True, collate_fn=noisy, num_workers=1, persistent_workers=True), 0
    for _ in resumable(range(6)):
        for batch in loader:
            step += 1
            update(model, optimizer, batch, step)
    return step


def update(model, optimizer, batch, step):
    optimizer.zero_grad()
    output = model(batch)
    output.square().mean().backward()
    probe.step(step)
    optimizer.step()
    return output


def documents(data):
    at = 0
    while True:
        at += 3
        yield data[at % 28 :][:4]


def fetches_ahead(model, optimizer, data):
    """A generator is read one batch ahead, and a recurrent state passes from step to step."""
    batches, step, hidden = documents(data), 0, torch.zeros(4, 8)
    batch = next(batches)
    while resumable() and step < STEPS:
        step += 1
        hidden = update(model, optimizer, batch + hidden.detach(), step)
        batch = next(batches)
        validation = documents(data)
        next(validation)
    return hidden.sum().item()


def cycle(loader):
    while True:
        yield from loader


def counts(model, optimizer, data):
    batches, best = cycle(DataLoader(data, 6, shuffle=True)), None
    logged, ticket = time.time_ns(), 100 * os.getpid()  # both grow from one start to the next, without any checkpoint
    for step in resumable(range(1, STEPS + 1)):
        logged, ticket = max(logged, time.time_ns()), ticket + 1
        loss = update(model, optimizer, next(batches), step).sum().item()
        best = loss if best is None else min(best, loss)
    return best


def two_optimizers(model, optimizer, data):
    """The second optimizer updates less often, and an object holds a result of the step before."""
    gain, holder = torch.nn.Parameter(torch.ones(8)), Meter()
    slower, holder.last = torch.optim.SGD([gain], 0.1), torch.zeros(4, 8)
    for step in resumable(range(1, STEPS + 1)):
        holder.last = update(model, optimizer, gain * data[:4] + holder.last.detach(), step)
        if step % 3 == 0:
            slower.step()
            slower.zero_grad()
    return gain.tolist()


def unknown(model, optimizer, data):
    """A generator that the loop makes and reads on cannot be restored."""
    batches = None
    for step in resumable(range(1, STEPS + 1)):
        batches = batches or documents(data)
        update(model, optimizer, next(batches), step)


def kept(model, optimizer, data):
    """The script treats the result as its loader."""
    loader = resumable(DataLoader(data, 8, shuffle=True))
    for epoch in range(STEPS // len(loader)):
        for index, batch in enumerate(loader):
            update(model, optimizer, batch, epoch * len(loader) + index + 1)


if __name__ == "__main__":  # from Python 3.14 on, a loader's worker imports the script
    parser = argparse.ArgumentParser()
    parser.add_argument("shape")
    parser.add_argument("parallelism")
    options = parser.parse_args()
    dist.init_process_group("gloo")
    network, updater = build(options.parallelism)
    random.seed(dist.get_rank())
    torch.manual_seed(0 if options.parallelism == "tp" else dist.get_rank())
    samples = torch.randn(32, 8)
    if options.shape == "module":
        done, inputs, result = 0, torch.randn(4, 8), []
        while resumable():
            if done == STEPS:
                break
            done += 1
            outputs = update(network, updater, inputs, done)
            inputs = torch.randn(4, 8)
            result.append(outputs.sum().item())
    else:
        result = globals()[options.shape](network, updater, samples)
    probe.done(network, result)
    dist.destroy_process_group()
