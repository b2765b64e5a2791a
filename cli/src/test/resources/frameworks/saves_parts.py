"""Each rank saves its part of a tensor to memory with `muster.checkpoint`, and checks it in every step, until the file `finish` exists."""

import os
import time

import muster
import torch
import torch.distributed as dist

ELEMENTS = int(os.environ["ELEMENTS"])

dist.init_process_group("gloo")
rank, size = dist.get_rank(), dist.get_world_size()
first = torch.arange(rank * ELEMENTS, (rank + 1) * ELEMENTS)
state = {"own": muster.Part(first.clone(), (size * ELEMENTS,), (rank * ELEMENTS,))}
saved = muster.checkpoint.load(into=state)
step, state = saved or (0, state)
if rank == 0:
    with open("starts.log", "a", encoding="utf-8") as file:
        print(step, file=file)
finishes = torch.zeros(1)
while not finishes:
    step += 1
    time.sleep(0.1)
    finishes.fill_(os.path.exists("finish"))
    dist.all_reduce(finishes)
    assert torch.equal(state["own"].tensor.add_(1), first + step)
    muster.step(step)
    if step % 5 == 0:
        muster.checkpoint.save(step, state, durable=False)
dist.destroy_process_group()
