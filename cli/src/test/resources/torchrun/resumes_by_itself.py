"""A plain loop that notes every tenth step, resumes there, and loses rank 1 after step 22. `told`: it calls `muster.step`."""

import os
import signal
import sys
from pathlib import Path

import muster
import torch
import torch.distributed as dist

folder, told = Path(sys.argv[1]), sys.argv[2] == "told"
saved, killed = folder / "saved", folder / "killed"
dist.init_process_group("gloo")
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(2, 1))
for step in range(int(saved.read_text()) + 1 if saved.exists() else 1, 31):
    if step == 23 and dist.get_rank() == 1 and not killed.exists():
        killed.touch()
        os.kill(os.getpid(), signal.SIGKILL)
    model(torch.ones(2)).sum().backward()
    if step % 10 == 0 and dist.get_rank() == 0:
        saved.write_text(str(step))
    if told:
        muster.step(step)
dist.destroy_process_group()
