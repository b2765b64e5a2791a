"""A value that a reloaded script constructs differently wins over the saved state, and no other value does."""

from __future__ import annotations

import copy
import os
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
from muster._state import edition, hyperparameters
from muster._state.hyperparameters import Hyperparameters
from torch.optim import lr_scheduler

STEPS = 7


class Process:
    """Constructs an optimizer, as one process of a run does."""

    def __init__(self, revision: int, schedule: Callable[[Any], Any] | None = None, world_size: int = 1, **settings: Any) -> None:
        self.optimizer = torch.optim.AdamW([torch.nn.Parameter(torch.ones(2))], **settings)
        self.objects: dict[str, Any] = {"optimizer": self.optimizer, **({"scheduler": schedule(self.optimizer)} if schedule else {})}
        self.environment = mock.patch.dict(os.environ, {edition.VARIABLE: str(revision)})
        with self.environment, mock.patch.multiple(hyperparameters, _first={}, _origins={}):
            self.constructed = Hyperparameters(self.objects, world_size)

    @property
    def group(self) -> dict[str, Any]:
        return self.optimizer.param_groups[0]

    def train(self, steps: int = STEPS) -> list[float]:
        rates = []
        for _ in range(steps):
            rates.append(self.group["lr"])
            for each in self.objects.values():
                each.step()
        return rates

    def load(self, former: Process, is_new_start: bool = False) -> list[str]:
        for name in self.objects.keys() & former.objects.keys():
            self.objects[name].load_state_dict(copy.deepcopy(former.objects[name].state_dict()))
        with self.environment:
            return self.constructed.override(former.constructed.saved, is_new_start)


def sequential(optimizer: Any) -> Any:
    parts = [lr_scheduler.LinearLR(optimizer, total_iters=9), lr_scheduler.ExponentialLR(optimizer, 0.9)]
    return lr_scheduler.SequentialLR(optimizer, parts, [9])


SCHEDULES: dict[str, Callable[[Any], Any]] = {
    "warm-up from 0": lambda optimizer: lr_scheduler.LambdaLR(optimizer, lambda step: step / 20),
    "steps": lambda optimizer: lr_scheduler.MultiStepLR(optimizer, [3, 10]),
    "cosine": lambda optimizer: lr_scheduler.CosineAnnealingLR(optimizer, 20, eta_min=0.001),
    "one cycle": lambda optimizer: lr_scheduler.OneCycleLR(optimizer, optimizer.defaults["lr"], total_steps=20),
    "sequential": sequential,
}


class HyperparametersTest(unittest.TestCase):
    def assert_continues_as_new_code(self, old: Process, make: Callable[[], Process]) -> None:
        old.train()
        new = make()
        self.assertTrue(new.load(old))
        self.assertEqual(new.objects["scheduler"].get_last_lr(), [new.group["lr"]])
        for actual, expected in zip(new.train(), make().train(2 * STEPS)[STEPS:]):
            self.assertAlmostEqual(actual, expected, places=12)

    def test_a_new_rate_follows_each_schedule(self) -> None:
        for name, schedule in SCHEDULES.items():
            with self.subTest(name):
                self.assert_continues_as_new_code(Process(0, schedule, lr=0.1), lambda schedule=schedule: Process(1, schedule, lr=0.03))

    def test_a_new_schedule_applies_to_the_next_step(self) -> None:
        pairs = {
            "warm-up from 0": lambda optimizer: lr_scheduler.LambdaLR(optimizer, lambda step: 0.5),
            "steps": lambda optimizer: lr_scheduler.MultiStepLR(optimizer, [3, 8]),
            "cosine": lambda optimizer: lr_scheduler.CosineAnnealingLR(optimizer, 50),
            "one cycle": lambda optimizer: lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=40),
        }
        for name, schedule in pairs.items():
            with self.subTest(name):
                self.assert_continues_as_new_code(Process(0, SCHEDULES[name], lr=0.1), lambda new=schedule: Process(1, new, lr=0.1))

    def test_unchanged_code_changes_nothing(self) -> None:
        for name, schedule in SCHEDULES.items():
            with self.subTest(name):
                old, new = Process(0, schedule, lr=0.1), Process(1, schedule, lr=0.1)
                old.train()
                self.assertEqual(new.load(old), [])
                self.assertEqual(new.train(), old.train())

    def test_what_training_has_set_stays_unless_the_script_changes_it(self) -> None:
        old, new = Process(0, lr=0.1), Process(1, lr=0.1, weight_decay=0.5, betas=(0.8, 0.9))
        old.group["lr"] = 0.007
        (line,) = new.load(old)
        self.assertEqual([new.group[key] for key in ("lr", "weight_decay", "betas")], [0.007, 0.5, (0.8, 0.9)])
        self.assertIn("weight_decay from 0.01 to 0.5", line)

    def test_a_recovery_within_one_revision_restores_the_saved_rate(self) -> None:
        new = Process(1, lr=0.2)  # scaled by another world size, say
        self.assertEqual(new.load(Process(1, lr=0.1)), [])
        self.assertEqual(new.group["lr"], 0.1)

    def test_a_new_start_takes_the_rate_of_the_script_unless_that_may_be_derived(self) -> None:
        changes = "the script changes optimizer.param_groups[0]: lr from 0.007 to 0.2"
        keeps = "only the number of ranks has changed, so the run keeps optimizer.param_groups[0] lr 0.1 and not 0.2; edit the job to change that"
        starts = (Process(0, lr=0.2), 0.2, changes), (Process(0, world_size=2, lr=0.2), 0.007, keeps), (Process(0, lr=0.1), 0.007, "")
        for new, rate, line in starts:
            old = Process(0, lr=0.1)
            old.group["lr"] = 0.007
            lines = new.load(old, is_new_start=True)
            self.assertEqual(new.group["lr"], rate)
            self.assertEqual(lines, [line] if line else [])

    def test_a_scheduler_can_be_added_or_removed(self) -> None:
        old, plain, scheduled = Process(0, SCHEDULES["steps"], lr=0.1), Process(1, lr=0.1), Process(2, SCHEDULES["steps"], lr=0.2)
        old.train()
        plain.load(old)
        scheduled.load(plain)
        self.assertEqual((plain.group["lr"], scheduled.group["lr"], scheduled.group["initial_lr"]), (0.1, 0.2, 0.2))
