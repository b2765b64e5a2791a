"""States of which ranks have different tensors, as stages of a pipeline do."""

from __future__ import annotations

import unittest
from unittest import mock

import torch
from muster._groups import replicas
from muster._state.state import State
from processes import ranks


def stage(rank: int, value: float) -> tuple[torch.nn.Linear, State]:
    """Ranks 0 and 1 have the first one, ranks 2 and 3 the second."""
    layer = torch.nn.Linear(2, 3)
    torch.nn.init.constant_(layer.weight, value)
    return layer, State({f"model-{rank // 2}": layer}, rank=rank)


class StagesTest(unittest.TestCase):
    def test_a_rank_is_replaced_though_the_others_were_cut_short_while_they_compared(self) -> None:
        def work(rank: int) -> None:
            _, former = stage(rank, 5.0 + rank // 2)
            layer, own = stage(rank, 0.0)
            own.compare()
            held = own.of_former(former) if rank != 3 else {}
            own.load(replicas.complete(own.tensors(), held, own.whole()[0])[0])
            assert layer.weight.eq(5.0 + rank // 2).all(), layer.weight

        self.assertEqual([0] * 4, ranks(4, work))

    def test_what_was_told_stays_when_ranks_are_cut_short_while_they_compare(self) -> None:
        """Or a snapshot would take a stage for what all ranks have."""

        def work(rank: int) -> None:
            _, own = stage(rank, 1.0)
            own.compare()
            before = own.tensors().keys(), [type(value) for value in own.tensors().values()]
            with mock.patch("muster._state.state.lonely", side_effect=RuntimeError("connection closed by peer")):
                try:
                    own.compare()
                except RuntimeError:
                    pass
            assert before == (own.tensors().keys(), [type(value) for value in own.tensors().values()])

        self.assertEqual([0] * 4, ranks(4, work))


if __name__ == "__main__":
    unittest.main()
