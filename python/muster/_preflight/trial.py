"""The script in which `muster check` kills a rank. It fails unless each rank ends with the weights of an undisturbed training."""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

import muster

STEPS = 24
STEP_SECONDS = 0.2  # snapshots are taken in the background, and one is to be complete before the kill
WIDTH = 896  # enough state for the snapshots' buffers to be registered with CUDA, as in a real job
TOLERANCE = 1e-6  # a lost or repeated step moves weights by about the learning rate


def create(device: torch.device, shard: Callable[[nn.Module], object] = id) -> tuple[nn.Module, torch.optim.Optimizer]:
    """In float64, so that the order of a sum does not matter. Fused as under Trainer, whose updates the GPU itself must skip."""
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(WIDTH, WIDTH), nn.Tanh(), nn.Linear(WIDTH, WIDTH)).to(device, torch.float64)
    shard(model)
    is_fused = device.type == "cuda" and "fused" in inspect.signature(torch.optim.AdamW).parameters
    return model, torch.optim.AdamW(model.parameters(), lr=1e-3, eps=1e-4, **({"fused": True} if is_fused else {}))


def batch(step: int, world_size: int, device: torch.device) -> torch.Tensor:
    """One slice for each rank."""
    return torch.randn(world_size, 8, WIDTH, dtype=torch.float64, generator=torch.Generator().manual_seed(step)).to(device)


def update(model: nn.Module, optimizer: torch.optim.Optimizer, samples: torch.Tensor) -> None:
    optimizer.zero_grad()
    nn.functional.mse_loss(model(samples), samples).backward()
    optimizer.step()


def train(run: muster.Run) -> None:
    model, optimizer = create(run.device)
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for step in run.steps(STEPS):
        update(parallel, optimizer, batch(step, run.world_size, run.device)[run.rank])
        time.sleep(STEP_SECONDS)
    compare(model, run.rank, run.world_size, run.device)


def compare(model: nn.Module, rank: int, world_size: int, device: torch.device) -> None:
    """Repeats the training in this process alone."""
    expected, optimizer = create(device)
    for step in range(STEPS):
        update(expected, optimizer, batch(step, world_size, device))
    for (name, held), right in zip(model.named_parameters(), expected.parameters()):
        weight = held.full_tensor() if hasattr(held, "full_tensor") else held
        if not torch.allclose(weight, right, rtol=0, atol=TOLERANCE):
            raise RuntimeError(f"{name} on rank {rank} differs from an undisturbed training by {(weight - right).abs().max().item():.2g}")


if __name__ == "__main__":
    muster.elastic(train)
