"""Updating each shard as if it were the whole tensor gives the same result as PyTorch's own update."""

from __future__ import annotations

import unittest
from typing import Any

import torch
import torch.distributed as dist
from muster._groups.groups import forget_groups
from muster._state.sharded_optimizer import BY_ELEMENT, as_whole
from muster._state.updates import settle
from processes import ranks

try:
    from torch.distributed.fsdp import fully_shard
except (ImportError, ValueError):  # before PyTorch 2.6
    fully_shard = None

SETTINGS = {
    "SGD": {"lr": 0.1, "momentum": 0.9, "weight_decay": 0.01},
    "AdamW": {"lr": 0.1, "amsgrad": True},
}


def state_of(optimizer: torch.optim.Optimizer) -> list[Any]:
    """What is kept for each parameter, and which of it is spread over the mesh."""
    return [
        (name, type(value).__name__, value.to_local().tolist() if hasattr(value, "to_local") else value)
        for kept in optimizer.state.values()
        for name, value in sorted(kept.items())
    ]


def trained(kind: type[torch.optim.Optimizer], apart: bool) -> tuple[list[Any], list[Any]]:
    """Parameters and state of the optimizer after three steps, the second without gradients for one of them."""
    torch.manual_seed(5)
    mesh = torch.distributed.device_mesh.init_device_mesh("cpu", (2, 2), mesh_dim_names=("replicate", "shard"))
    model = torch.nn.Linear(6, 5)
    fully_shard(model, mesh=mesh)
    optimizer = kind(model.parameters(), **SETTINGS.get(kind.__name__, {"lr": 0.1}))
    for step in range(3):
        for parameter in model.parameters():
            parameter.grad = parameter.detach().clone() * (step + 1)
        if step == 1:
            model.bias.grad = None
        if apart:
            with as_whole(optimizer):
                assert not hasattr(optimizer.param_groups[0]["params"][0], "to_local"), "nothing was changed"
                optimizer.step()
        else:
            optimizer.step()
        assert optimizer.param_groups[0]["params"] == list(model.parameters())
    return [parameter.to_local().tolist() for parameter in model.parameters()], state_of(optimizer)


@unittest.skipUnless(fully_shard, "this PyTorch has no fully_shard")
class ShardsTest(unittest.TestCase):
    def on_mesh(self, work) -> None:
        def begins(_: int) -> None:
            dist.destroy_process_group()
            forget_groups()
            dist.init_process_group("fake", store=dist.HashStore(), rank=3, world_size=4)
            work()

        self.assertEqual([0], ranks(1, begins))

    def test_all_bits_are_those_of_pytorchs_own_way(self) -> None:
        def work() -> None:
            for kind in BY_ELEMENT:
                expected = trained(kind, apart=False)
                assert trained(kind, apart=True) == expected, kind

        self.on_mesh(work)

    def test_whoever_watches_an_optimizer_sees_its_own_tensors(self) -> None:
        def work() -> None:
            model = torch.nn.Linear(2, 2)
            fully_shard(model)
            optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
            seen = []
            optimizer.register_step_pre_hook(lambda own, *_: seen.extend(own.param_groups[0]["params"]))
            settle(optimizer)
            with as_whole(optimizer):
                optimizer.step()
            assert seen == 2 * list(model.parameters()), seen

        self.on_mesh(work)


if __name__ == "__main__":
    unittest.main()
