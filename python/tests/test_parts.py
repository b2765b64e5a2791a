"""States of which each rank holds parts."""
import json
import os
import tempfile
import unittest

import torch

from muster._snapshots.hoststates import Value
from muster._tensors.parts import Part
from muster._state.state import State
from muster._tensors.tensors import LENGTH
from state_files import read, write
from muster._state.updates import settle


class PartTest(unittest.TestCase):
    def test_one_that_reaches_beyond_its_tensor_is_refused(self):
        with self.assertRaisesRegex(ValueError, "does not fit"):
            Part(torch.ones(2, 3), (4, 3), (3, 0))

    def test_the_file_says_what_it_is_a_part_of(self):
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "state")
            write(path, {"w": Part(torch.ones(2, 3), (4, 3), (2, 0)), "b": torch.ones(3)})
            with open(path, "rb") as file:
                head = json.loads(file.read(LENGTH.unpack(file.read(LENGTH.size))[0]))
            self.assertEqual({"w": "4,3@2,0"}, head["__metadata__"])
            self.assertEqual({"w", "b"}, read(path).keys())

    def test_a_rank_that_is_new_takes_its_parts_and_the_rest_of_rank_0(self):
        saved = State({"a": Value({"w": Part(torch.ones(2), (4,), (0,)), "lr": 0.5})}, rank=0)
        mine = Value({"w": Part(torch.zeros(2), (4,), (2,)), "lr": 0.1})
        State({"a": mine}, rank=7).load(saved.tensors())
        self.assertEqual((2,), mine.state_dict()["w"].offset)
        self.assertEqual([1, 1], mine.state_dict()["w"].tensor.tolist())
        self.assertEqual(0.5, mine.state_dict()["lr"])


class IntoTest(unittest.TestCase):
    """A new process has an optimizer without state; what was saved fills it all the same."""

    def test_a_state_that_all_had_goes_into_parts(self):
        value = Value({"w": Part(torch.zeros(2), (4,), (2,)), "lr": 0.1})
        whole = State({"a": Value({"w": torch.arange(4.0), "lr": 0.5})}).tensors()
        mine = {name: tensor[2:] if name == "a/w" else tensor for name, tensor in whole.items()}
        State({"a": value}, rank=1).load(mine)  # as the agent cuts it
        self.assertEqual([2, 3], value.state_dict()["w"].tensor.tolist())

    def test_an_optimizer_has_its_state_after_it_is_settled_and_the_same_values(self):
        model = torch.nn.Linear(2, 2)
        before = model.weight.clone()
        optimizer = torch.optim.AdamW(model.parameters(), lr=0.1)
        settle(optimizer)
        self.assertEqual({0, 1}, set(optimizer.state_dict()["state"]))
        self.assertTrue(torch.equal(before, model.weight))
        self.assertEqual(0.1, optimizer.param_groups[0]["lr"])
        self.assertIsNone(model.weight.grad)


if __name__ == "__main__":
    unittest.main()
