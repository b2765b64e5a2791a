"""What `muster plan` measures of scripts."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import pytest
import torch
from muster.measure.machine import side
from muster.measure.script import free_port
from muster.measure.shape import transformer

pytestmark = pytest.mark.slow

PYTHON = Path(__file__).resolve().parents[1]

SCRIPT = """
import sys, torch
from torch.optim.lr_scheduler import StepLR
model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.ReLU(), torch.nn.Linear(8, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=float(sys.argv[1]))
schedule = StepLR(optimizer, 10)
for step in range(int(sys.argv[2])):
    for _ in range(2):  # accumulates
        torch.nn.functional.mse_loss(model(torch.randn(6, 4)), torch.zeros(6, 1)).backward()
    optimizer.step()
    schedule.step()
    optimizer.zero_grad()
print("the end")
"""


class Block(torch.nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.n_head = 4
        self.qkv = torch.nn.Linear(width, 3 * width)
        self.out = torch.nn.Linear(width, width)
        self.up = torch.nn.Linear(width, 5 * width)
        self.down = torch.nn.Linear(5 * width, width)


class Gpt(torch.nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.words = torch.nn.Embedding(100, 16)
        self.positions = torch.nn.Embedding(32, 16)
        self.blocks = torch.nn.ModuleList([Block(16) for _ in range(3)])
        self.head = torch.nn.Linear(16, 100, bias=False)
        self.head.weight = self.words.weight


class MeasureTest(unittest.TestCase):
    def measure(self, steps: int) -> tuple[str, str]:
        with tempfile.TemporaryDirectory() as folder:
            script, found = Path(folder, "train.py"), Path(folder, "found.json")
            script.write_text(SCRIPT)
            found.touch()
            command = [sys.executable, "-m", "muster.measure.script", str(found), "0.01", str(script), "0.1", str(steps)]
            environment = dict(os.environ, PYTHONPATH=str(PYTHON), OMP_NUM_THREADS="1")
            ended = subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True)
            return found.read_text(), ended.stdout.decode()

    def test_a_script_is_measured_and_ended_before_its_end(self) -> None:
        text, printed = self.measure(1_000_000)
        found = json.loads(text)
        self.assertEqual((4 * 8 + 8 + 8 + 1, 12, 0, None), tuple(found[k] for k in ("parameters", "samples", "sequence", "transformer")))
        self.assertEqual(6, found["parts"])
        self.assertGreater(found["stepSeconds"], found["updateSeconds"])
        self.assertNotIn("the end", printed)

    def test_of_too_few_steps_nothing_is_said(self) -> None:
        self.assertEqual(("", "the end\n"), self.measure(3))

    def test_a_machine_is_measured_by_all_its_cores_together(self) -> None:
        command = [sys.executable, "-m", "muster.measure.machine"]
        environment = dict(os.environ, PYTHONPATH=str(PYTHON), CUDA_VISIBLE_DEVICES="")
        ended = subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True)
        found = json.loads(ended.stdout)
        self.assertEqual(len(os.sched_getaffinity(0)), found["perNode"])
        for rate in ("operations", "memoryRate", "busRate", "start", "memory", "host"):
            self.assertGreater(found[rate], 0, rate)

    def test_a_slow_library_is_measured_with_small_matrices(self) -> None:
        self.assertEqual([768, 384, 192, 96], [side(rate) for rate in (50e9, 5e9, 0.5e9, 1e6)])

    def test_a_transformer_is_known_by_its_modules(self) -> None:
        expected = {"layers": 3, "hidden": 16, "heads": 4, "keyHeads": 4, "feedForward": 80}
        expected.update(gated=False, vocabulary=100, tied=True)
        self.assertEqual(expected, transformer(Gpt()))
        self.assertEqual({}, transformer(torch.nn.Sequential(torch.nn.Linear(2, 2), torch.nn.Linear(2, 2))))


def test_outgoing_connections_cannot_take_the_port_of_a_trial():
    assert 10_000 <= free_port() < 20_000


if __name__ == "__main__":
    unittest.main()
