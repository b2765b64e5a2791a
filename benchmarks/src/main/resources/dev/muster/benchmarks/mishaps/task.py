"""The model, data and schedule of all scripts. They depend on a configuration file and a data file."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import probe
import torch

WIDTH = 8
BATCH = 4
KEYS_RENAMED = False  # an edit sets it, after which no state loads
CONFIG = json.loads(Path("config.json").read_text())
STEPS = CONFIG["steps"]
SAVE_EVERY = 10  # no multiple of the snapshots' interval, so that either kind of state can be the newer one


class Model(torch.nn.Module):
    """dropout: only for scripts that rely on Muster, which restores the random number generators"""

    def __init__(self, dropout: float = 0.0) -> None:
        super().__init__()
        torch.manual_seed(0)
        self.layers = torch.nn.Sequential(torch.nn.Linear(4, WIDTH), torch.nn.Tanh(), torch.nn.Dropout(dropout), torch.nn.Linear(WIDTH, 4))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return (self.layers(x) - CONFIG["scale"] * x).square().mean()


class Optimizer(torch.optim.AdamW):
    """Runs the script's code within a save and a resume, whether Muster or the script makes it."""

    def state_dict(self) -> dict[str, Any]:
        self._report("SAVE")
        return super().state_dict()

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        super().load_state_dict({} if KEYS_RENAMED else state_dict)
        self._report("RESUME")

    def _report(self, phase: str) -> None:
        updates = max((int(each.get("step", 0)) for each in self.state.values()), default=0)
        if updates:
            probe.at(phase, updates)


class Schedule(torch.optim.lr_scheduler.ExponentialLR):
    """Reports saves and resumes at the levels that copy an optimizer's tensors without calling the optimizer."""

    def state_dict(self) -> dict[str, Any]:
        probe.at("SAVE", self.last_epoch)
        return super().state_dict()

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        probe.at("RESUME", state_dict["epoch" if KEYS_RENAMED else "last_epoch"])
        super().load_state_dict(state_dict)


def rows() -> torch.Tensor:
    return torch.tensor([[float(each) for each in line.split(",")] for line in Path("data.csv").read_text().splitlines()])


def batch(data: torch.Tensor, step: int) -> torch.Tensor:
    batches = data.split(BATCH)
    return batches[(2 * step + torch.distributed.get_rank()) % len(batches)]


def optimize(model: torch.nn.Module) -> tuple[torch.optim.Optimizer, Schedule]:
    optimizer = Optimizer(model.parameters(), lr=0.01)
    return optimizer, Schedule(optimizer, 0.99)


def parallel(model: torch.nn.Module, sharded: bool) -> torch.nn.Module:
    if not sharded:
        return torch.nn.parallel.DistributedDataParallel(model)
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    return fully_shard(model, mesh=init_device_mesh("cpu", (torch.distributed.get_world_size(),)))


def newest_own() -> Path | None:
    """The script's own newest checkpoint."""
    return max(Path("out").glob("step-*"), key=lambda each: int(each.name.split("-")[1]), default=None)


def load_own(objects: dict[str, Any]) -> int:
    """Returns the step from which training continues."""
    newest = newest_own()
    if newest is None:
        return 0
    saved = torch.load(newest)
    for name, each in objects.items():
        each.load_state_dict(saved[name])
    return saved["step"]


def save_own(objects: dict[str, Any], step: int) -> None:
    if step % SAVE_EVERY == 0 and torch.distributed.get_rank() == 0:
        torch.save({"step": step, **{name: each.state_dict() for name, each in objects.items()}}, "out/unfinished")
        Path("out/unfinished").replace(f"out/step-{step}")
