"""Trains on emulated GPUs. In step 10, rank 1 reports FAULT for GPU 1: gpu_fault.py FAULT."""

import os
import sys
from pathlib import Path

import muster
import torch
from torch.nn.parallel import DistributedDataParallel

FAULTS = Path(os.environ["GPU_EMULATOR_FAULTS"])


def train(run):
    model = torch.nn.Linear(4, 4).to(run.device)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    gpu = torch.cuda.get_device_properties(run.device).pci_bus_id
    for step in run.steps(20):
        if step == 10 and run.rank == 1 and not FAULTS.exists():
            FAULTS.write_text(f"1 {sys.argv[1]}\n")
        while gpu == 1 and FAULTS.exists():
            torch.cuda.synchronize()  # until the call fails, or the agent has seen the fault
        optimizer.zero_grad()
        parallel(torch.ones(2, 4, device=run.device)).square().mean().backward()
        optimizer.step()
    print(f"rank {run.rank} of {run.world_size} ends on GPU {gpu}", flush=True)


muster.elastic(train)
