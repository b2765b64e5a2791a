"""The number of loader workers changes while a script trains; the batches do not."""

import os
import random
import time
import unittest
from unittest import mock

import torch
from muster._data import loader_tuning
from muster._data.dataset import Samples
from muster._data.loader_tuning import Judge, Seen
from torch.utils.data import DataLoader, Dataset


class JudgeTest(unittest.TestCase):
    def test_one_that_waits_for_a_disk_gets_as_many_processes_as_keep_up(self):
        count, why = Judge(cores=0).count(Seen(whole=0.1, waited=0.075, worked=0.001))
        self.assertEqual(count, 3)
        self.assertEqual(why, "raising DataLoader num_workers from 0 to 3: a step waited for data for 75 of its 100 ms")

    def test_one_that_computes_its_data_gets_no_more_than_there_are_cores(self):
        seen = Seen(whole=0.1, waited=0.075, worked=0.075)
        self.assertEqual(Judge(cores=2).count(seen)[0], 2)
        self.assertIsNone(Judge(cores=0).count(seen))

    def test_one_that_hardly_waits_stays_as_it_is(self):
        self.assertIsNone(Judge(cores=8).count(Seen(whole=0.1, waited=0.005, worked=0.005)))

    def test_a_change_that_does_not_pay_is_taken_back_and_not_tried_again(self):
        judge = Judge(cores=8)
        slow = Seen(whole=0.1, waited=0.05, worked=0)
        self.assertEqual(judge.count(slow)[0], 1)
        count, why = judge.count(slow)
        self.assertEqual(count, 0)
        self.assertIn("a step took 100 ms, and 100 ms before", why)
        self.assertTrue(judge.done)

    def test_one_that_pays_stays(self):
        judge = Judge(cores=8)
        judge.count(Seen(whole=0.1, waited=0.05, worked=0))
        self.assertIsNone(judge.count(Seen(whole=0.05, waited=0, worked=0)))
        self.assertTrue(judge.done)


class Slow(Dataset):
    def __init__(self, draws):
        self.draws = draws
        self.transform = lambda sample: sample  # a script without workers need not be able to pickle its data

    def __len__(self):
        return 1000

    def __getitem__(self, index):
        time.sleep(0.002)
        return torch.tensor([index, random.randrange(9) if self.draws else 0])


class Run:
    """The part of a `Run` that the package needs."""

    rank, world_size, step = 0, 1, 7
    micro = None

    def __init__(self):
        self.told = []

    def uses(self, samples):
        pass

    def tuned(self, text):
        self.told.append(text)


class FeedTest(unittest.TestCase):
    def setUp(self):
        self.plain = DataLoader.__iter__
        self.addCleanup(setattr, DataLoader, "__iter__", self.plain)
        for patch in (
            mock.patch.dict(os.environ, {loader_tuning.VARIABLE: "1"}),
            mock.patch.multiple(loader_tuning, SETTLES=2, STEPS=5, SECONDS=0.0),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def trained(self, draws=False, loader_first=False, micro=None):
        """Batches, random numbers that the training drew, and the reported lines."""
        torch.manual_seed(3)
        random.seed(3)
        run, batches, numbers = Run(), [], []
        run.micro = micro
        loader = iter(DataLoader(Slow(draws), batch_sampler=Samples(run, 1000, batch=4, seed=1)))
        for _ in range(25):
            if loader_first:
                run.step -= 1 if batches else 0  # the former step is committed when the next is asked for
            batches.append(next(loader)[:, 0].tolist())
            if loader_first:
                run.step += 1 if len(batches) > 1 else 0
            numbers.append(torch.rand(1).item())
            run.step += 1
        return batches, numbers, run.told

    def test_batches_and_random_numbers_are_those_of_a_run_that_nobody_tunes(self):
        expected = self.trained()
        self.assertEqual(expected[2], [])
        for loader_first in (False, True):
            DataLoader.__iter__ = self.plain
            loader_tuning.begin()
            batches, numbers, told = self.trained(loader_first=loader_first)
            self.assertIn("raising DataLoader num_workers from 0", told[0])
            self.assertEqual((batches, numbers), expected[:2])

    def test_steps_in_which_micro_batches_are_tried_say_nothing_of_data(self):
        loader_tuning.begin()
        micro = mock.Mock(tries=True)
        self.assertEqual(self.trained(micro=micro)[2], [])
        micro.tries = False
        self.assertNotEqual(self.trained(micro=micro)[2], [])

    def test_a_dataset_that_draws_random_numbers_keeps_its_process(self):
        loader_tuning.begin()
        self.assertEqual(self.trained(draws=True)[2], [])


if __name__ == "__main__":
    unittest.main()
