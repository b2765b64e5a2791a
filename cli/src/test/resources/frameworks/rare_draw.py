"""A `muster.elastic` loop that draws random numbers after the update of one step only, so that no earlier step shows it."""

import muster
import probe
import torch

STEPS, RARE_STEP = 16, 10


def train(run):
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.2), torch.nn.Linear(8, 4))
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in run.steps(STEPS):
        optimizer.zero_grad()
        parallel(torch.randn(3, 4)).square().mean().backward()
        optimizer.step()
        if step + 1 == RARE_STEP:
            model(torch.randn(3, 4))  # as when a script generates a sample
        probe.step(step + 1)
    probe.done(model)


if __name__ == "__main__":
    muster.elastic(train)
