"""An Accelerate loop that takes its batches from a generator."""

import accelerate
import probe
import torch


def again_and_again(loader):
    while True:
        yield from loader


accelerator = accelerate.Accelerator(cpu=True)
torch.manual_seed(0)
net = torch.nn.Linear(4, 4)
loader = torch.utils.data.DataLoader(torch.randn(28, 4), 2, shuffle=True)
model, optimizer, loader = accelerator.prepare(net, torch.optim.Adam(net.parameters()), loader)
batches = again_and_again(loader)
for step in range(1, 17):
    accelerator.backward(model(next(batches)).square().mean())
    optimizer.step()
    optimizer.zero_grad()
    probe.step(step)
probe.done(net)
