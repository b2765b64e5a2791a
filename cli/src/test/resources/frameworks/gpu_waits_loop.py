"""The counts of gpu_waits.py for a loop that reports its loss."""

import sys

import muster
import torch
from gpu_waits import STEPS, done, metrics, model, rows


def train(run):
    kernels = {"foreach": False} if "single" in sys.argv else {"fused": "unfused" not in sys.argv or None}
    optimizer = torch.optim.AdamW(model.to(run.device).parameters(), **kernels)
    errors = {f"error{number}": error for number, error in enumerate(metrics(run.device))}
    run.restore(model=model, optimizer=optimizer, **errors)
    parallel, batches = torch.nn.parallel.DistributedDataParallel(model), rows.to(run.device).split(8)
    for step in run.steps(STEPS):
        optimizer.zero_grad()
        loss = parallel(batches[2 * step + run.rank])["loss"]
        for error in errors.values():
            error.update(batches[step] * loss.detach(), batches[step])
        loss.backward()
        optimizer.step()
        run.report(loss)
    assert run.loss == loss.item()


muster.elastic(train)
done()
