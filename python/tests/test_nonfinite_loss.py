"""What is told of a loss that is no number; the Java class LossWatchTest has the same."""

from __future__ import annotations

import math
import unittest
import warnings
from collections.abc import Callable

import torch
from muster._data.nonfinite_loss import LossWatch, used_batch
from muster.run import Run


def told(steps: int, loss: Callable[[int], float | None]) -> list[tuple[object, ...]]:
    watch = LossWatch()
    messages = [watch.after(step, loss(step)) for step in range(1, steps + 1)]
    return [tuple(message.values()) for message in messages if message]


class LossWatchTest(unittest.TestCase):
    def test_nan_from_a_step_on_is_told_at_once_and_then_seldom(self) -> None:
        found = told(1000, lambda step: 1.0 if step < 5 else math.nan)
        self.assertEqual((5, 5, 1, 1, "NaN"), found[0])
        self.assertEqual([2**n for n in range(10)], [row[2] for row in found])

    def test_one_odd_step_is_told_with_its_end(self) -> None:
        found = told(1000, lambda step: math.inf if step == 7 else 1.0)
        self.assertEqual([(7, 7, 1, 1, "Infinity"), (8, 7, 0, 1, "Infinity")], found)

    def test_every_second_step_is_told_a_few_times(self) -> None:
        self.assertLess(len(told(10_000, lambda step: math.nan if step % 2 else 1.0)), 30)
        self.assertEqual([], told(100, lambda step: None))

    def test_batches_are_left_out_behind_their_step(self) -> None:
        self.assertEqual([399, 510], [used_batch(step, [400, 110]) for step in (399, 400)])
        self.assertEqual(7, used_batch(7, None))


class ReportTest(unittest.TestCase):
    def test_a_loss_may_still_have_its_graph(self) -> None:
        """PyTorch 2.13 warns of a number taken from one."""
        run = Run({"rank": 0, "worldSize": 1, "localRank": 0, "generation": None, "startStep": 0})
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            for loss in (torch.ones(1, requires_grad=True).sum(), 1, None):
                run.report(loss=loss)
        self.assertEqual(1.0, run.loss)


if __name__ == "__main__":
    unittest.main()
