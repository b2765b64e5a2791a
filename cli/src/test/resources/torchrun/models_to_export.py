"""Saves models in all kinds of wrappers, and checks that their exports load into the plain models.

elastic FOLDER: trains with FSDP2 under muster.elastic, with a sharded state
save FOLDER: saves with muster.checkpoint, with a replicated state
check FOLDER: loads each NAME.safetensors strictly and compares it with NAME.pt, which a run has left
"""

from __future__ import annotations

import decimal
import random
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import muster
import torch
import torch.distributed as dist
from muster._tensors import tensors
from torch import nn
from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import (
    checkpoint_wrapper,
)
from torch.nn.parallel import DistributedDataParallel
from torch.optim.swa_utils import AveragedModel

FOLDER = Path(sys.argv[2])


class Residual(nn.Module):
    """Its keys look like those of DistributedDataParallel."""

    def __init__(self) -> None:
        super().__init__()
        self.module = nn.Linear(4, 4)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return x + self.module(x)


class Net(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(7, 4)
        self.block = Residual()
        self.norm = nn.BatchNorm1d(4)
        self.head = nn.Linear(4, 7, bias=False)
        self.head.weight = self.embedding.weight
        self.register_buffer("mask", torch.rand(3, 2) > 0.5)
        self.register_buffer("scale", torch.rand(()).bfloat16())
        self.register_buffer("nothing", torch.empty(0, 3))
        self.register_buffer("cache", torch.ones(2), persistent=False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.head(self.norm(self.block(self.embedding(x))))


class ExtraState(nn.Linear):
    def get_extra_state(self) -> Any:
        return {"version": 2}

    def set_extra_state(self, state: Any) -> None:
        pass


def pair() -> nn.Module:
    return nn.ModuleDict({"generator": Net(), "critic": Residual()})


def stage(rank: int) -> nn.Module:
    return nn.ModuleDict({f"layer{rank}": nn.BatchNorm1d(2 + rank)})


def stages() -> nn.Module:
    return nn.ModuleDict({**stage(0), **stage(1)})


PLAIN: dict[str, Callable[[], nn.Module]] = {"pair": pair, "residual": Residual, "pair.critic": Residual, "stage0,stage1": stages}


def compiled(module: nn.Module) -> Any:
    return torch.compile(module, backend="eager") if hasattr(torch, "compile") else module


def expect(name: str, state: dict[str, Any]) -> None:
    whole = {key: value.full_tensor() if hasattr(value, "full_tensor") else value.clone() for key, value in state.items()}
    if dist.get_rank() == 0:
        torch.save(whole, FOLDER / f"{name}.pt")


def train(run: muster.Run) -> None:
    from torch.distributed.fsdp import fully_shard

    torch.manual_seed(1)
    net, teacher = Net(), Net()
    net.block = checkpoint_wrapper(net.block)
    fully_shard(net.block)
    fully_shard(net)
    optimizer = torch.optim.AdamW(net.parameters())
    run.restore(model=net, optimizer=optimizer, teacher=DistributedDataParallel(teacher), **{f"stage{run.rank}": stage(run.rank)})
    for _ in run.steps(2):
        optimizer.zero_grad()
        net(torch.arange(7)).square().mean().backward()
        optimizer.step()
    expect("model", net.state_dict())
    expect("teacher", teacher.state_dict())
    expect("stage0,stage1", stages().state_dict())


def save() -> None:
    dist.init_process_group("gloo")
    torch.manual_seed(1)
    net, both, residual = Net(), pair(), Residual()
    net(torch.arange(7))
    for name in ("model", "ema", "given", "nested_shadow"):
        expect(name, net.state_dict())
    expect("pair", both.state_dict())
    expect("pair.critic", both["critic"].state_dict())
    expect("residual", residual.state_dict())
    state = {
        "ema": AveragedModel(net),
        "given": DistributedDataParallel(net).state_dict(),
        "nested": {"decay": 0.5, "shadow": dict(net.state_dict())},
        "residual": residual,
        "extra": ExtraState(1, 1),
        "complex": nn.Linear(1, 1, dtype=torch.complex128),
        "others": [random.getstate(), {1}, frozenset("a"), b"x" * 300, bytearray(2), -(2**40), 2**70, decimal.Decimal(1), "é" * 300],
    }
    net.block = compiled(checkpoint_wrapper(net.block))
    both["generator"] = DistributedDataParallel(compiled(both["generator"]))
    muster.checkpoint.save(1, {"model": compiled(DistributedDataParallel(net)), "pair": both, **state})


def read(file: Path) -> dict[str, torch.Tensor]:
    try:
        import safetensors
    except ImportError:
        return tensors.read(file)
    with safetensors.safe_open(file, "pt") as opened:
        assert opened.metadata()["format"] == "pt", "transformers refuses any other"
        names = opened.keys()
        return {name: opened.get_tensor(name) for name in names}


def check() -> None:
    for file in sorted(FOLDER.glob("*.pt")):
        exported = read(file.with_suffix(".safetensors"))
        PLAIN.get(file.stem, Net)().load_state_dict(exported, strict=True)
        torch.testing.assert_close(exported, torch.load(file), rtol=0, atol=0)
        print("loaded", file.stem)


if __name__ == "__main__":
    {"elastic": lambda: muster.elastic(train, sharded=True), "save": save, "check": check}[sys.argv[1]]()
