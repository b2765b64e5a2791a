"""Micro-batches are tried in the steps of a run, and the fastest is kept."""

from __future__ import annotations

import random
import unittest

from muster._data.micro_batch_search import GAIN, SizeSearch

SIZES = [4, 8, 16, 32]
SAMPLES = 64


class Machine:
    """What a step takes with each size, and how much that varies."""

    def __init__(self, cost: dict[int, float], noise: float = 0.0, seed: int = 0) -> None:
        self.cost, self._noise, self._random = cost, noise, random.Random(seed)

    def step(self, size: int) -> float:
        slow = 10 if self._random.random() < self._noise else 1  # another process had the core
        return self.cost[size] * slow * self._random.uniform(1, 1 + self._noise)


def tried(machine: Machine) -> tuple[SizeSearch, list[str], list[int]]:
    """What was told, and the size of each step."""
    search = SizeSearch(sorted(machine.cost), {size: SAMPLES // size for size in machine.cost})
    told, sizes = [], []
    while not search.done:
        sizes.append(search.size)
        took = search.after(machine.step(search.size))
        if took is not None:
            search.judge(took)
            if search.told:
                told.append(search.told)
                search.told = None
    return search, told, sizes


class SizeSearchTest(unittest.TestCase):
    def test_the_fastest_is_kept_and_the_reason_told(self) -> None:
        search, told, _ = tried(Machine({8: 0.1, 16: 0.08, 32: 0.092}))
        self.assertEqual(16, search.size)
        self.assertEqual(
            [
                (
                    "switching to micro-batch size 16 with 4 gradient accumulation steps:"
                    " a step takes 80 ms instead of 92 ms with size 32 (100 ms with size 8)"
                )
            ],
            told,
        )

    def test_the_largest_stays_where_no_other_is_worth_it(self) -> None:
        search, told, _ = tried(Machine({16: 0.0912, 32: 0.092, 64: 0.0915}))
        self.assertEqual(64, search.size)
        self.assertEqual(["keeping micro-batch size 64: a step takes 91.5 ms (92 ms with size 32, 91.2 ms with size 16)"], told)

    def test_what_is_smaller_than_a_hopeless_one_is_not_tried(self) -> None:
        _, _, sizes = tried(Machine({4: 0.8, 8: 0.4, 16: 0.2, 32: 0.1}))
        self.assertEqual({16, 32}, set(sizes))

    def test_a_change_that_does_not_pay_is_taken_back(self) -> None:
        machine = Machine({16: 0.08, 32: 0.1})
        search = SizeSearch([16, 32], {16: 4, 32: 2})
        told = []
        while not search.done:
            took = search.after(machine.step(search.size))
            if took is not None:
                search.judge(took)
                if search.told:
                    told.append(search.told)
                    search.told = None
                    machine.cost[16] = 0.12  # a neighbour wants the cache
        self.assertEqual(32, search.size)
        self.assertEqual(2, len(told))
        self.assertEqual(
            "returning to micro-batch size 32 with 2 gradient accumulation steps: a step took 120 ms with size 16, and 100 ms before",
            told[1],
        )

    def test_on_a_noisy_machine_hardly_anything_is_lost(self) -> None:
        for seed in range(200):
            draw = random.Random(seed)
            machine = Machine({size: draw.uniform(0.01, 0.02) for size in SIZES}, noise=0.1, seed=seed)
            search, told, _ = tried(machine)
            self.assertTrue(told)
            # Smaller ones are not looked at behind a hopeless one, so the largest is what it is compared with.
            self.assertLessEqual(machine.cost[search.size], 1.05 * machine.cost[max(SIZES)] / GAIN, seed)

    def test_ranks_that_are_told_the_same_agree_in_each_step(self) -> None:
        machines = [Machine({8: 0.02, 16: 0.015, 32: 0.018}, noise=0.2, seed=seed) for seed in range(4)]
        ranks = [SizeSearch([8, 16, 32], {8: 8, 16: 4, 32: 2}) for _ in machines]
        while not ranks[0].done:
            size = ranks[0].size
            self.assertEqual([size] * 4, [rank.size for rank in ranks])
            took = [rank.after(machine.step(size)) for rank, machine in zip(ranks, machines)]
            if None not in took:
                for rank in ranks:
                    rank.judge(max(own for own in took if own is not None))
            else:
                self.assertEqual({None}, set(took))
        self.assertEqual(16, ranks[0].size)


if __name__ == "__main__":
    unittest.main()
