"""A loop with SGD and unseeded weights that knows nothing of Muster. Its first start waits to be killed in step 4, its second
leaves a torn checkpoint and hangs in step 9, and its third is healthy, but slow outside its steps."""

import argparse
import os
import signal
import time

import torch
import torch.distributed as dist

parser = argparse.ArgumentParser()
parser.add_argument("--resume")
resume, rank = parser.parse_args().resume, int(os.environ["RANK"])
with open(f"starts-{rank}", "ab") as starts:
    start = starts.tell()
    starts.write(b".")


class Net(torch.nn.Linear):
    def forward(self, batch: torch.Tensor) -> torch.Tensor:
        if (start, rank, step) == (1, 1, 9):
            signal.pause()
        return super().forward(batch)


dist.init_process_group("gloo")
model = torch.nn.parallel.DistributedDataParallel(Net(2, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
saved = torch.load(resume) if resume else {"step": 0}
if resume:
    model.load_state_dict(saved["model"])
print(f"start {start} of rank {rank} resumes from {resume}")
for step in range(saved["step"] + 1, 21):
    if (start, rank, step) == (0, 1, 4):
        signal.pause()
    if (rank, step) == (1, 15):
        time.sleep(5)  # ten times the hang timeout
    optimizer.zero_grad()
    model(torch.ones(2)).sum().backward()
    optimizer.step()
    if (start, rank) == (1, 0) and step in (5, 8):
        torch.save({"step": step, "model": model.state_dict()}, f"saved-{step}.pt")
        if step == 8:
            os.truncate("saved-8.pt", 600)
dist.destroy_process_group()
