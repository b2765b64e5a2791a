"""A loop on Accelerate."""

import observer
import workload
from accelerate import Accelerator
from torch.utils.data import DataLoader

accelerator = Accelerator(cpu=True)
model, samples = workload.load()
model, optimizer, loader = accelerator.prepare(model, workload.optimizer(model), DataLoader(samples, workload.BATCH))

step, is_done = 0, False
for _epoch in range(workload.STEPS // len(loader)):
    for batch in loader:
        loss = model(**batch)["loss"]
        accelerator.backward(loss)
        optimizer.step()
        optimizer.zero_grad()
        step += 1
        if step % 10 == 0:
            accelerator.print(f"step {step}: loss {loss.item():.3f}")
        is_done = observer.is_last(step, model)
        if is_done:
            break
    if is_done:
        break
accelerator.end_training()
