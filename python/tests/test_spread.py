"""What ranks tell each other, with nothing but PyTorch installed."""

from __future__ import annotations

import unittest
from unittest import mock

import torch
from muster._groups.spread import gather, spread
from processes import ranks


class SpreadTest(unittest.TestCase):
    def test_objects_and_tensors_reach_all_ranks_without_numpy(self) -> None:
        def work(rank: int) -> None:
            with mock.patch.object(torch.Tensor, "numpy", side_effect=RuntimeError("Numpy is not available")):
                told = gather(("from", rank, "x" * rank * 1000))
                rest, found = spread({"rate": 0.5} if rank == 1 else None, {}, 1)
            assert told == [("from", other, "x" * other * 1000) for other in range(3)], told
            assert (rest, found) == ({"rate": 0.5}, {}), rest

        self.assertEqual([0] * 3, ranks(3, work))


if __name__ == "__main__":
    unittest.main()
