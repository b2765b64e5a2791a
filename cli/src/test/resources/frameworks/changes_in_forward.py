"""changes_in_forward.py plain|zero2|zero3 [rarely]: a loop on GPUs whose forward pass changes its state, also without a trace on the host.

rarely: every fifth step also perturbs the weights and puts them back before the update, as sharpness-aware training does.
A buffer that was constant changes in step 12."""

import os
import sys

import muster
import probe
import snapshot_waits  # noqa: F401
import torch
import torch.distributed as dist
from torch import nn

STEPS, WIDTH, KIND = 24, 64, sys.argv[1]
device = torch.device("cuda", int(os.environ["LOCAL_RANK"]))
torch.cuda.set_device(device)
dist.init_process_group("nccl")


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(*(nn.Linear(WIDTH, WIDTH) for _ in range(4)))
        self.register_buffer("queue", torch.randn(16, WIDTH))
        self.register_buffer("scale", torch.ones(WIDTH), persistent=False)

    def forward(self, x):
        self.queue.data.copy_(self.queue.roll(1, 0))
        if KIND == "plain":
            self.layers[0].weight.data.neg_()
        return (self.layers(x * self.scale) - self.queue[0]).square().mean()


def batch(step):
    return torch.randn(4, WIDTH, generator=torch.Generator().manual_seed(2 * step + dist.get_rank())).to(device)


def train_plain():
    parallel, optimizer = nn.parallel.DistributedDataParallel(model), torch.optim.AdamW(model.parameters(), lr=0.01)
    totals = []
    for step in muster.resumable(range(1, STEPS + 1)):
        totals = totals or 2 * [torch.zeros((), device=device)]
        if "rarely" in sys.argv and step % 5 == 0:
            for _ in range(2):
                model.layers[3].weight.data.neg_()
        if "rarely" in sys.argv and step == 12:
            model.scale.data.mul_(2)
        optimizer.zero_grad()
        loss = parallel(batch(step))
        loss.backward()
        optimizer.step()
        totals[0].add_(loss.detach())
        probe.step(step)
    return float(totals[1])


def train_zero():
    import deepspeed

    config = {"train_micro_batch_size_per_gpu": 4, "zero_optimization": {"stage": int(KIND[-1]), "reduce_bucket_size": 100_000}}
    config["optimizer"] = {"type": "AdamW", "params": {"lr": 0.01, "torch_adam": True}}
    engine = deepspeed.initialize(model=model, model_parameters=model.parameters(), config=config)[0]
    for step in muster.deepspeed.steps(engine, range(1, STEPS + 1)):
        engine.backward(engine(batch(step)))
        engine.step()
        probe.step(step)


torch.manual_seed(0)
model = Model().to(device)
total = (train_plain if KIND == "plain" else train_zero)()
probe.done(model, [float(getattr(each, "ds_tensor", each).detach().sum()) for each in model.parameters()] + [total])
dist.destroy_process_group()
