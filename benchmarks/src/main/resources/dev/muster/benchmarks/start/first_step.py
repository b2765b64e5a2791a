"""A stock DDP script. Each rank writes when its first step ended (CLOCK_MONOTONIC), then waits for the file `end`."""
import os
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

dist.init_process_group("gloo")
model = DistributedDataParallel(torch.nn.Linear(64, 64))
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
model(torch.randn(16, 64)).square().mean().backward()
optimizer.step()
stepped = time.monotonic_ns()

folder = Path(sys.argv[1])
part = folder / f"{os.environ['RANK']}.part"
part.write_text(str(stepped))
part.rename(part.with_suffix(".step"))
while not (folder / "end").exists():
    time.sleep(0.02)
dist.barrier()
dist.destroy_process_group()
