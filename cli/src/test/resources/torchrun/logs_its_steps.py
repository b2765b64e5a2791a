"""A loop at one recovery level that logs its own steps, for comparison with what Muster shows.

Rank 0 appends to `steps.log`: the step and its seconds, without a wait for `hold-N`. In step N, rank 1 waits while
`hold-N` exists, dies once if `kill-N` exists, and raises once if `raise-N` exists. From a step with `nan-N` on, the loss is NaN.
A start waits while `hold-start` exists.
"""

import os
import signal
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist

LEVEL, STEPS = sys.argv[1], int(sys.argv[2])


def takes(name):
    return Path(name).exists() and (Path(name).unlink() or True)


def build():
    os.environ.pop("STEP_BEGAN", None)  # not in a variable, which a snapshot would restore
    while Path("hold-start").exists():
        time.sleep(0.02)
    torch.manual_seed(0)
    net = torch.nn.Linear(8, 8)
    return net, torch.optim.AdamW(net.parameters())


def make_step(step, model, optimizer, report=lambda loss: None):
    began = float(os.environ.get("STEP_BEGAN", time.time()))  # when the step before has ended
    while Path(f"hold-{step}").exists():
        time.sleep(0.02)
        began = time.time()
    time.sleep(0.15)
    if dist.get_rank() == 1 and takes(f"kill-{step}"):
        os.kill(os.getpid(), signal.SIGKILL)
    if dist.get_rank() == 1 and takes(f"raise-{step}"):
        raise ValueError("bad batch")
    optimizer.zero_grad()
    loss = (model(torch.full((2, 8), float("nan") if Path(f"nan-{step}").exists() else step / 100)) - 1).square().mean()
    loss.backward()
    report(loss.detach())
    optimizer.step()
    took, os.environ["STEP_BEGAN"] = time.time() - began, str(time.time())
    if dist.get_rank() == 0:
        with open("steps.log", "a") as log:
            print(step, took, file=log)


def in_place():
    import muster

    def train(run):
        net, optimizer = build()
        run.restore(model=net, optimizer=optimizer)
        model = torch.nn.parallel.DistributedDataParallel(net)
        for before in run.steps(STEPS):
            make_step(before + 1, model, optimizer, run.report)

    muster.elastic(train)


def from_memory():
    from muster import resumable

    dist.init_process_group("gloo")
    net, optimizer = build()
    model = torch.nn.parallel.DistributedDataParallel(net)
    for step in resumable(range(1, STEPS + 1)):
        make_step(step, model, optimizer)


def own_checkpoint():
    dist.init_process_group("gloo")
    net, optimizer = build()
    done = 0
    if Path("own.pt").exists():
        done, weights, moments = torch.load("own.pt")
        net.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    model = torch.nn.parallel.DistributedDataParallel(net)
    for step in range(done + 1, STEPS + 1):
        make_step(step, model, optimizer)
        if step % 10 == 0 and dist.get_rank() == 0:
            torch.save((step, net.state_dict(), optimizer.state_dict()), "own.tmp")
            os.replace("own.tmp", "own.pt")


globals()[LEVEL]()
