"""Where the parts of a model lie that PyTorch spreads over a mesh."""

from __future__ import annotations

import unittest

import torch
import torch.distributed as dist
from muster._groups.groups import forget_groups, forget_meshes
from muster._tensors.parts import Part, local
from processes import ranks
from torch import nn

try:
    from torch.distributed.fsdp import fully_shard
    from torch.distributed.tensor import DTensor, Replicate, Shard
except (ImportError, ValueError):  # before PyTorch 2.6
    fully_shard = None

MESHES = {
    ("dp", "tp"): [(2, 2), (3, 2), (2, 3), (1, 2)],
    ("replicate", "shard"): [(2, 3)],
    ("replicate", "shard", "tp"): [(2, 2, 2), (1, 3, 2)],
}


def model() -> nn.Sequential:
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(5, 7), nn.ReLU(), nn.Linear(7, 3))


def cut(whole: nn.Sequential, tp: torch.distributed.DeviceMesh) -> None:
    """As `parallelize_module`, which would send something."""
    for layer, name, placement in (
        (0, "weight", Shard(0)),
        (0, "bias", Shard(0)),
        (2, "weight", Shard(1)),
        (2, "bias", Replicate()),
    ):
        tensor = getattr(whole[layer], name).detach()
        own = tensor.clone()
        if isinstance(placement, Shard):
            own = torch.tensor_split(tensor, _ends(tensor.shape[placement.dim], tp.size()), placement.dim)[
                tp.get_local_rank()
            ].contiguous()
        spread = DTensor.from_local(
            own, tp, [placement], run_check=False, shape=tensor.shape, stride=tensor.stride()
        )
        setattr(whole[layer], name, nn.Parameter(spread))


def _ends(size: int, parts: int) -> list[int]:
    return [min(size, -(-size // parts) * part) for part in range(1, parts)]


@unittest.skipUnless(fully_shard, "this PyTorch has no fully_shard")
class BoxesTest(unittest.TestCase):
    def test_each_part_is_what_the_whole_has_there_and_none_is_missing(self) -> None:
        def work(_: int) -> None:
            dist.destroy_process_group()
            for names, shapes in MESHES.items():
                for shape in shapes:
                    self.covered(names, shape)

        self.assertEqual([0], ranks(1, work))

    def covered(self, names: tuple[str, ...], shape: tuple[int, ...]) -> None:
        whole = model().state_dict()
        seen = {name: torch.zeros_like(tensor) for name, tensor in whole.items()}
        size = int(torch.tensor(shape).prod())
        for rank in range(size):
            forget_groups()
            forget_meshes()
            dist.init_process_group("fake", store=dist.HashStore(), rank=rank, world_size=size)
            mesh = torch.distributed.device_mesh.init_device_mesh("cpu", shape, mesh_dim_names=names)
            own = model()
            if "tp" in names:
                cut(own, mesh["tp"])
            data = tuple(name for name in names if name != "tp")
            fully_shard(own, mesh=mesh[data])
            for name, value in own.state_dict().items():
                part = local(value)
                box = [slice(None)] * value.dim()
                if isinstance(part, Part):
                    box = [slice(at, at + n) for at, n in zip(part.offset, part.tensor.shape)]
                    part = part.tensor
                if part.numel():
                    assert torch.equal(whole[name][box], part), (names, shape, rank, name, box)
                    seen[name][box] = 1
            dist.destroy_process_group()
        assert all(tensor.all() for tensor in seen.values()), (names, shape, seen)


if __name__ == "__main__":
    unittest.main()
