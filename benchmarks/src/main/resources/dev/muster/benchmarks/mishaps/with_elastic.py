"""A loop in `muster.elastic`, with DDP or, given the argument `sharded`, FSDP2."""

import sys

import muster
import torch

import probe  # isort: skip
import task  # isort: skip

SHARDED = "sharded" in sys.argv


def train(run: "muster.Run") -> None:
    global model
    model = task.Model()
    if SHARDED:
        task.parallel(model, sharded=True)
    optimizer, schedule = task.optimize(model)
    run.restore(model=model, optimizer=optimizer, schedule=schedule)
    parallel = model if SHARDED else task.parallel(model, sharded=False)
    for step in run.steps(task.STEPS):
        probe.at("STEP", step)
        optimizer.zero_grad()
        parallel(task.batch(data, step)).backward()
        optimizer.step()
        schedule.step()


model: torch.nn.Module
data = task.rows()
probe.at("SETUP")
muster.elastic(train, sharded=SHARDED)
probe.finish(model)
