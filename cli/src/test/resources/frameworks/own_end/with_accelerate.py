"""A loop on Accelerate."""

import torch
from accelerate import Accelerator
from ending import STEPS, Net, is_asked, run, save


def train() -> None:
    accelerator, model = Accelerator(cpu=True), Net(8, 8)
    data = torch.utils.data.DataLoader(torch.ones(64, 8), batch_size=2)
    model, optimizer, data = accelerator.prepare(model, torch.optim.AdamW(model.parameters()), data)
    for _ in range(STEPS):
        for batch in data:
            if is_asked():
                save()
                return
            accelerator.backward(model(batch)["loss"])
            optimizer.step()
            optimizer.zero_grad()


run(train)
