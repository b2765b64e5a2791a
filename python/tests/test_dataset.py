"""Each sample once in an epoch, whoever is there."""
import random
import types
import unittest

import torch

from muster._data.dataset import Samples


def run(rank, size, step=0):
    return types.SimpleNamespace(rank=rank, world_size=size, step=step, uses=lambda samples: None)


class SamplesTest(unittest.TestCase):
    def test_each_sample_once_however_ranks_come_and_go(self):
        seed = random.randrange(1 << 30)
        chance = random.Random(seed)
        for _ in range(50):
            count, batch = chance.randint(1, 300), chance.randint(1, 40)
            used = []
            step = 0
            steps = -(-count // batch)
            while step < steps:
                size = chance.randint(1, 9)
                shares = [Samples(run(r, size, step), count, batch, 7) for r in range(size)]
                for _ in range(chance.randint(1, 5)):
                    if step < steps:
                        used += [i for samples in shares for i in samples.share(step)]
                        step += 1
            self.assertEqual(list(range(count)), sorted(used), f"random.Random({seed})")

    def test_epochs_have_orders_of_their_own(self):
        samples = Samples(run(0, 1), 100, 100, 1)
        self.assertNotEqual(samples.indices(0), samples.indices(1))
        self.assertEqual(samples.indices(1), Samples(run(0, 1), 100, 100, 1).indices(1))

    def test_weighted_means_over_ranks_are_the_mean_over_samples(self):
        values = torch.randn(10)
        for size in (1, 3, 4):
            for step in (0, 1):  # 7 samples, then 3
                ranks = [Samples(run(r, size), 10, 7, 1) for r in range(size)]
                means = [
                    values[s.share(step)].mean() * s.weight(step) if s.share(step) else 0.0
                    for s in ranks
                ]
                expected = values[ranks[0].indices(step)].mean().item()
                self.assertAlmostEqual(expected, float(sum(means)) / size, places=5)

    def test_it_begins_where_the_run_is_and_a_loader_never_gets_nothing(self):
        samples = Samples(run(2, 3, step=1), 10, 8, 1)
        batches = iter(samples)
        self.assertEqual(samples.share(1), next(batches))
        few = Samples(run(0, 3), 9, 8, 1)
        self.assertEqual([], few.share(1))
        self.assertEqual(0, few.weight(1))
        batches = iter(few)
        next(batches)
        self.assertEqual(1, len(next(batches)))


if __name__ == "__main__":
    unittest.main()
