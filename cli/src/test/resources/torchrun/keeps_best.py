"""Keeps its newest epoch in best.pt. The first attempt then fails as the first argument says, and a later one trains less."""

import os
import signal
import sys

import torch

torch.distributed.init_process_group("gloo")
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(2, 2))
optimizer, first = torch.optim.AdamW(model.parameters()), 0
if "--resume" in sys.argv:
    saved = torch.load(sys.argv[-1])
    optimizer.load_state_dict(saved["optimizer"])
    first = saved["epoch"]
is_first_attempt = not os.path.exists("best.pt")
torch.distributed.barrier()
for epoch in range(first + 1, first + (6 if is_first_attempt else 3)):
    model(torch.ones(2)).sum().backward()
    optimizer.step()
    if torch.distributed.get_rank() == 0:
        torch.save({"epoch": epoch, "optimizer": optimizer.state_dict()}, "best.pt")
        with open("best.txt", "w") as file:
            file.write(str(epoch))
torch.distributed.barrier()
if is_first_attempt and torch.distributed.get_rank() == 1:
    if sys.argv[1] == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    raise ConnectionRefusedError("Connection refused by the server for uploads")
torch.distributed.barrier()
