"""A loop on Accelerate with an evaluation after every fourth step. With `unsynced`, each rank has a constant buffer of its own."""

import sys

import observed
import torch
from accelerate import Accelerator, DistributedDataParallelKwargs

# isort: split
import probe  # last: what is imported after it is not preloaded

is_unsynced = "unsynced" in sys.argv
accelerator = Accelerator(cpu=True, kwargs_handlers=[DistributedDataParallelKwargs(broadcast_buffers=not is_unsynced)])
model = observed.model()
if is_unsynced:
    model[1].offset.fill_(accelerator.process_index)
optimizer = torch.optim.AdamW(model.parameters())
model, optimizer, training, held_out = accelerator.prepare(model, optimizer, observed.loader(32), observed.loader(16))
step = 0
for _epoch in range(3):
    for batch in training:
        probe.mark(f"begin={step + 1}")
        accelerator.backward((model(batch) - batch).square().mean())
        optimizer.step()
        optimizer.zero_grad()
        step += 1
        probe.step(step)
    with torch.no_grad():
        for batch in held_out:
            model(batch)
probe.done(model)
