"""An FSDP loop that resumes from its newest `torch.distributed.checkpoint`. It has no line for Muster.

./muster run --background-saves --nproc-per-node 2 --fail rank=1@step=50 examples/pytorch/fsdp_dcp.py
"""

import hashlib
import os
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

STEPS, SAVE_EVERY, WIDTH = 100, 20, 64

mesh = init_device_mesh("cuda" if torch.cuda.is_available() else "cpu", (int(os.environ["WORLD_SIZE"]),))
torch.manual_seed(0)
model: Any = torch.nn.Sequential(torch.nn.Linear(WIDTH, 4 * WIDTH), torch.nn.ReLU(), torch.nn.Linear(4 * WIDTH, WIDTH))
fully_shard(model, mesh=mesh)
optimizer = torch.optim.AdamW(model.parameters())


def state() -> dict[str, Any]:
    return dict(zip(("model", "optimizer"), get_state_dict(model, optimizer)))


done = max((int(path.parent.name[len("step-") :]) for path in Path("fsdp").glob("step-*/.metadata")), default=0)
if done:
    loaded = state()
    dcp.load(loaded, checkpoint_id=f"fsdp/step-{done}")
    set_state_dict(model, optimizer, model_state_dict=loaded["model"], optim_state_dict=loaded["optimizer"])

for step in range(done + 1, STEPS + 1):
    random = torch.Generator().manual_seed(step * dist.get_world_size() + dist.get_rank())
    x = torch.rand(32, WIDTH, generator=random).to(mesh.device_type)
    torch.nn.functional.mse_loss(model(x), x.sort().values).backward()
    optimizer.step()
    optimizer.zero_grad()
    if step % SAVE_EVERY == 0:
        dcp.save(state(), checkpoint_id=f"fsdp/step-{step}")

weights = torch.cat([each.detach().to_local().flatten() for each in model.parameters()]).cpu()
print(f"weights of rank {dist.get_rank()}: {hashlib.sha256(weights.numpy().tobytes()).hexdigest()[:16]}")
dist.destroy_process_group()
