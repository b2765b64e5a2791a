"""A loop in `muster.elastic`."""

import muster
import torch
from ending import STEPS, Net, is_asked, run, save


def train(state: muster.Run) -> None:
    net = Net(8, 8)
    optimizer = torch.optim.AdamW(net.parameters())
    state.restore(model=net, optimizer=optimizer)
    model = torch.nn.parallel.DistributedDataParallel(net)
    for _ in state.steps(STEPS):
        optimizer.zero_grad()
        model(torch.ones(2, 8))["loss"].backward()
        optimizer.step()
        if is_asked():
            save()
            break


run(lambda: muster.elastic(train))
