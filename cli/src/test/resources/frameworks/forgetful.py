"""A `muster.elastic` loop that does not pass its scheduler and one of its generators to `run.restore`."""

import muster
import probe
import torch


def train(run):
    torch.manual_seed(0)
    model, data = torch.nn.Linear(4, 1), torch.randn(8, 4)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
    order, noise = torch.Generator().manual_seed(1), torch.Generator().manual_seed(2)
    run.restore(model=model, optimizer=optimizer, order=order)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in run.steps(8):
        torch.distributed.barrier()  # a kill finds the last step committed
        probe.mark(f"begin={step}")
        optimizer.zero_grad()
        batch = data[torch.randperm(len(data), generator=order)[run.rank :: run.world_size]]
        parallel(batch + torch.rand(4, generator=noise)).square().mean().backward()
        optimizer.step()
        scheduler.step()
        probe.step(step + 1)
    probe.done(model)


if __name__ == "__main__":
    muster.elastic(train)
