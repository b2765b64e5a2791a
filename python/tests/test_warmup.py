"""What PyTorch finds out for a model on a mesh, and for whom it is true."""

from __future__ import annotations

import sys
import unittest

import torch
import torch.distributed as dist
from muster._groups.groups import forget_groups, forget_meshes
from muster._state import warmup
from muster._state.state import State
from processes import ranks

try:
    from torch.distributed.fsdp import fully_shard
except (ImportError, ValueError):  # before PyTorch 2.6
    fully_shard = None


def rows(rank: int) -> list[tuple[int, ...]]:
    """Where the parts of a model begin that this rank of two times two has; nothing is sent."""
    dist.init_process_group("fake", store=dist.HashStore(), rank=rank, world_size=4)
    mesh = torch.distributed.device_mesh.init_device_mesh("cpu", (2, 2), mesh_dim_names=("replicate", "shard"))
    model = torch.nn.Linear(6, 4)
    fully_shard(model, mesh=mesh)
    state = State({"model": model, "optimizer": torch.optim.AdamW(model.parameters())}, rank=rank)
    state.settle()
    found = state.tensors()
    dist.destroy_process_group()
    forget_groups()
    return [found[name].offset for name in ("model/weight", "optimizer/state/0/exp_avg")]


@unittest.skipUnless(fully_shard, "this PyTorch has no fully_shard")
class MeshTest(unittest.TestCase):
    def alone(self, work) -> None:
        """In a process of its own."""

        def begins(_: int) -> None:
            dist.destroy_process_group()
            forget_groups()
            work()

        self.assertEqual([0], ranks(1, begins))

    def test_a_rank_that_has_moved_has_the_part_of_its_new_place(self) -> None:
        def work() -> None:
            assert rows(3) == [(2, 0), (2, 0)]
            forget_meshes()
            assert rows(0) == [(0, 0), (0, 0)], "the part of its former place"

        self.alone(work)

    def test_a_spare_rehearses_without_a_trace(self) -> None:
        def work() -> None:
            begins = torch.get_rng_state()
            warmup.restore_on_mesh()
            assert not dist.is_initialized()
            assert torch.equal(begins, torch.get_rng_state())
            assert rows(3) == [(2, 0), (2, 0)], "the part of the rehearsal"

        self.alone(work)

    def test_of_what_no_script_uses_nothing_is_loaded(self) -> None:
        del sys.modules["torch.distributed.fsdp._fully_shard"]
        warmup.restore_on_mesh()
        self.assertNotIn("torch.distributed.fsdp._fully_shard", sys.modules)


if __name__ == "__main__":
    unittest.main()
