"""A state on its way through a file."""
import collections
import json
import os
import tempfile
import unittest

import torch

from muster._state.state import State
from muster._tensors.tensors import TensorFile, as_bytes
from state_files import read, write


class Holder:
    """Any object with `state_dict`."""

    def __init__(self, value):
        self.value = value

    def state_dict(self):
        return self.value

    def load_state_dict(self, value):
        self.value = value


class TensorsTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = os.path.join(folder.name, "state")

    def through(self, state, into):
        file = TensorFile(self.path)
        write(self.path, state.tensors(), file)
        write(self.path, state.tensors(), file)  # the same pages again
        into.load(read(self.path))

    def test_any_type_and_shape_comes_back(self):
        value = {
            "bf16": torch.randn(3, 5).bfloat16(),
            "half": torch.randn(7).half(),
            "flags": torch.tensor([[True, False, True]]),
            "small": torch.tensor([-3, 4], dtype=torch.int8),
            "turned": torch.tensor([1 + 2j, 3 - 4j]).conj(),
            "wide": torch.randn(2, 3, dtype=torch.complex128),
            "none": torch.empty(0, 3, dtype=torch.complex128),
            "scalar": torch.tensor(2.5, dtype=torch.float64),
            "empty": torch.empty(0, 4),
            "across": torch.arange(12).reshape(3, 4).t(),
            "milestones": collections.Counter({2: 1, 4: 1}),
            3: [torch.ones(2), ("text", None, 1.5)],
        }
        holder = Holder(None)
        self.through(State({"a": Holder(value)}), State({"a": holder}))
        self.assertEqual(value.keys(), holder.value.keys())
        self.assertEqual(value["milestones"], holder.value["milestones"])
        for key in list(value)[:-2]:
            self.assertEqual(value[key].dtype, holder.value[key].dtype, key)
            self.assertEqual(value[key].shape, holder.value[key].shape, key)
            self.assertTrue(torch.equal(value[key], holder.value[key]), key)
        self.assertEqual(("text", None, 1.5), holder.value[3][1])

    def test_others_find_each_tensor_under_its_type_and_shape(self):
        names = "bool int8 int16 uint16 uint32 uint64 float8_e4m3fn float8_e5m2 complex64".split()
        types = [getattr(torch, name) for name in names if hasattr(torch, name)]
        state = State({str(dtype): Holder(torch.zeros(2, 3).to(dtype)) for dtype in types})
        found = state.tensors()
        for dtype in types:
            self.assertEqual((dtype, (2, 3)), (found[str(dtype)].dtype, tuple(found[str(dtype)].shape)))
        write(self.path, found)
        with open(self.path, "rb") as file:
            table = json.loads(file.read(int.from_bytes(file.read(8), "little")))
        self.assertEqual(("BOOL", [2, 3]), (table["torch.bool"]["dtype"], table["torch.bool"]["shape"]))
        for dtype in types:
            self.assertNotEqual("U8", table[str(dtype)]["dtype"])

    def test_what_was_stored_as_bytes_comes_back(self):
        mask, holder = torch.tensor([[True, False], [False, True]]), Holder(None)
        found = State({"a": Holder({"mask": mask, "turns": torch.ones(3, dtype=torch.complex64)})}).tensors()
        into = State({"a": holder})
        into.load({name: as_bytes(tensor) for name, tensor in found.items()})
        self.assertTrue(torch.equal(mask, holder.value["mask"]))
        self.assertEqual((torch.complex64, (3,)), (holder.value["turns"].dtype, holder.value["turns"].shape))

    def test_a_model_and_its_optimizer_go_on_as_they_were(self):
        def built():
            model = torch.nn.Linear(4, 4)
            return model, torch.optim.Adam(model.parameters(), lr=0.1)

        def step(model, optimizer):
            optimizer.zero_grad()
            model(torch.ones(2, 4)).square().sum().backward()
            optimizer.step()

        one, other = built(), built()
        step(*one)
        self.through(
            State({"model": one[0], "optimizer": one[1]}),
            State({"model": other[0], "optimizer": other[1]}),
        )
        step(*one)
        step(*other)
        self.assertTrue(torch.equal(one[0].weight, other[0].weight))


if __name__ == "__main__":
    unittest.main()
