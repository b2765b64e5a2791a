"""Ranks that lose a peer between their gradients and their update."""

from __future__ import annotations

import tempfile
import types
import unittest
from unittest import mock

import torch
import torch.distributed as dist
from muster._groups.update_barrier import Agreement

LOST = RuntimeError("Connection closed by peer")


class AgreementTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.agent = mock.Mock()
        self.agent.folder = folder.name
        self.agent.wait_for_end.return_value = True

    def rank(self) -> Agreement:
        """As another process would have it."""
        own = Agreement(self.agent, 3)
        self.addCleanup(own.close)
        return own

    def goes_on(self, rank: Agreement, step: int, fails: BaseException | None) -> bool:
        group = types.SimpleNamespace(
            get_backend=lambda: "gloo", all_reduce=mock.Mock(side_effect=[fails or None])
        )
        with mock.patch("muster._groups.update_barrier.dist", group):
            try:
                rank.reach(step)
            except RuntimeError:
                return False
            return True

    def test_one_that_lost_a_peer_goes_on_where_another_did(self) -> None:
        first, second = self.rank(), self.rank()
        self.assertTrue(self.goes_on(first, 8, None))
        self.assertTrue(self.goes_on(second, 8, LOST))
        self.assertFalse(self.goes_on(second, 9, LOST))

    def test_nobody_goes_on_where_one_gave_up(self) -> None:
        """It may be long on its way from the last message to its update."""
        first, second = self.rank(), self.rank()
        self.assertTrue(self.goes_on(first, 7, None))
        self.assertFalse(self.goes_on(second, 8, LOST))
        self.assertFalse(self.goes_on(first, 8, None))

    def test_a_rank_that_has_not_heard_of_the_end_yet_goes_on_too(self) -> None:
        self.agent.wait_for_end.return_value = False
        first, second = self.rank(), self.rank()
        self.assertTrue(self.goes_on(first, 8, None))
        self.assertTrue(self.goes_on(second, 8, LOST))

    def test_a_slow_rank_follows_one_that_gave_up_a_step_later(self) -> None:
        first, second = self.rank(), self.rank()
        self.assertTrue(self.goes_on(first, 8, None))
        self.assertFalse(self.goes_on(first, 9, LOST))
        self.assertTrue(self.goes_on(second, 8, LOST))
        self.assertFalse(self.goes_on(second, 9, LOST))

    def test_all_go_on_in_a_group_of_one(self) -> None:
        store = dist.HashStore()
        dist.init_process_group("gloo", store=store, rank=0, world_size=1)
        self.addCleanup(dist.destroy_process_group)
        self.rank().reach(1)
        self.assertEqual(1, torch.distributed.get_world_size())


if __name__ == "__main__":
    unittest.main()
