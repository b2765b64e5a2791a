"""What a rank writes down of its samples."""

from __future__ import annotations

import os
import tempfile
import types
import unittest

from muster._data.dataset import Samples
from muster._data.samplelog import SampleLog


class SampleLogTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = os.path.join(folder.name, "log")
        self.log = SampleLog(self.path)

    def lines(self) -> list[str]:
        with open(self.path) as file:
            return [line.rstrip() for line in file]

    def train(self, samples: Samples, steps: range, rank: int = 1, generation: int = 1) -> None:
        form = {"generation": generation, "rank": rank, "worldSize": 2, "localRank": rank}
        for step in steps:
            self.log.delivered(form, step, samples)
            self.log.committed(generation, step + 1, 0.5)

    def samples(self, kind: type[Samples] = Samples, rank: int = 1) -> Samples:
        run = types.SimpleNamespace(rank=rank, world_size=2, step=0, uses=lambda samples: None)
        return kind(run, 100, 10)

    def test_steps_take_no_room(self) -> None:
        self.assertFalse(os.path.exists(self.path))
        self.train(self.samples(), range(5))
        size = os.path.getsize(self.path)
        self.train(self.samples(), range(5, 300))
        self.assertEqual(size, os.path.getsize(self.path))
        self.assertEqual(["H 100 10", "F 1 1 300 1 2", "C 1 300 0.5"], self.lines())

    def test_one_rank_of_a_host_keeps_the_losses(self) -> None:
        self.train(self.samples(rank=0), range(3), rank=0)
        commits = [f"C 1 {step} 0.5" for step in (1, 2, 3)]
        self.assertEqual(["H 100 10", "F 1 1 3 0 2", *commits], self.lines())

    def test_a_new_group_a_gap_and_a_repetition_have_lines_of_their_own(self) -> None:
        self.train(self.samples(), range(3))
        self.train(self.samples(), range(2, 4), generation=2)
        self.train(self.samples(), range(5, 6), generation=2)
        self.train(self.samples(), range(5, 6), generation=2)
        followed = [line for line in self.lines() if line[0] == "F"]
        self.assertEqual(["F 1 1 3 1 2", "F 2 3 4 1 2", "F 2 6 6 1 2", "F 2 6 6 1 2"], followed)

    def test_a_share_that_is_not_the_rules_is_written_down(self) -> None:
        class Stuck(Samples):
            def share(self, step: int) -> list[int]:
                return super().share(min(step, 1))

        samples = self.samples(Stuck)
        self.train(samples, range(3))
        expected, actual = (",".join(map(str, Samples.share(samples, step))) for step in (2, 1))
        self.assertIn(f"X 1 3 {expected} {actual}", self.lines())

    def test_an_order_of_the_scripts_own_is_written_down(self) -> None:
        class Sorted(Samples):
            def indices(self, step: int) -> list[int]:
                return list(range(step * 10, step * 10 + 10))

        self.train(self.samples(Sorted), range(2))
        own = ["H 100 10", "D 1 1 0 5,6,7,8,9", "C 1 1 0.5", "D 1 2 0 15,16,17,18,19", "C 1 2 0.5"]
        self.assertEqual(own, self.lines())


if __name__ == "__main__":
    unittest.main()
