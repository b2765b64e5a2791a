"""A loop on Accelerate whose variable changes within the update of one step and on one rank only, by a `hook` or a `wrapper`."""

import sys

import probe
import torch
from accelerate import Accelerator

STEPS, RARE_STEP = 16, 10


class Wrapper:
    """Calls a function after each update."""

    def __init__(self, inner, function):
        self.inner, self.function = inner, function

    def step(self):
        self.inner.step()
        self.function()

    def zero_grad(self):
        self.inner.zero_grad()


def train():
    accelerator = Accelerator(cpu=True)
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.2), torch.nn.Linear(8, 4))
    plain = torch.optim.AdamW(model.parameters(), lr=0.01)
    parallel, optimizer, loader = accelerator.prepare(model, plain, torch.utils.data.DataLoader(torch.randn(STEPS * 6, 4), 3))
    norms, history = [], []

    def after_update(*_):
        number = int(next(iter(plain.state.values()))["step"])
        if number == RARE_STEP and accelerator.is_main_process:
            norms.append(model[0].weight.norm().item())
        probe.mark(f"updated={number}")

    if sys.argv[1] == "wrapper":
        optimizer = Wrapper(optimizer, after_update)
    elif accelerator.is_main_process:
        plain.register_step_post_hook(after_update)
    for step, batch in enumerate(loader, 1):
        accelerator.backward(parallel(batch).square().mean())
        optimizer.step()
        optimizer.zero_grad()
        history.append(sum(norms))
        probe.step(step)
    probe.done(model, history)


if __name__ == "__main__":
    train()
