"""The export of rare_export.py in a `muster.elastic` loop."""

import muster
import torch
from rare_callback import Model
from rare_export import EVERY, STEPS, done, export


def train(run):
    torch.manual_seed(0)
    model = Model()
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in run.steps(STEPS):
        optimizer.zero_grad()
        parallel(torch.randn(3, 4))["loss"].backward()
        optimizer.step()
        if run.rank == 0 and (step + 1) % EVERY == 0:
            export(step + 1)
    done(model)


if __name__ == "__main__":
    muster.elastic(train)
