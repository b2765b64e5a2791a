"""A loop in `muster.resumable`."""

import torch
from ending import STEPS, Net, is_asked, run, save
from muster import resumable


def train() -> None:
    torch.distributed.init_process_group("gloo")
    model = torch.nn.parallel.DistributedDataParallel(Net(8, 8))
    optimizer = torch.optim.AdamW(model.parameters())
    for _ in resumable(range(STEPS)):
        optimizer.zero_grad()
        model(torch.ones(2, 8))["loss"].backward()
        optimizer.step()
        if is_asked():
            save()
            break


run(train)
