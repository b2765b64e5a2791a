"""A state of very many tensors costs what its bytes cost. These tests count calls."""

from __future__ import annotations

import os
import tempfile
import unittest
from unittest import mock

import torch
from muster._state import loading
from muster._state.state import State
from muster._tensors import coalescing, tensors
from processes import ranks
from state_files import read, write

LAYERS = 300


def built() -> State:
    """Layers small and large, of two types, after one update."""
    layers = [torch.nn.Linear(3, 2) for _ in range(LAYERS)]
    model = torch.nn.Sequential(*layers, torch.nn.BatchNorm1d(5), torch.nn.Linear(4, 4).double())
    optimizer = torch.optim.AdamW(model.parameters())
    for parameter in model.parameters():
        parameter.grad = torch.randn_like(parameter)
    optimizer.step()
    return State({"model": model, "optimizer": optimizer})


class ManyTensorsTest(unittest.TestCase):
    def assert_same(self, one: State, other: State) -> None:
        own, others = one.tensors(), other.tensors()
        self.assertEqual(own.keys(), others.keys())
        for name in own:
            self.assertTrue(torch.equal(own[name], others[name]), name)

    def test_they_go_to_other_ranks_in_a_few_pieces(self) -> None:
        source, target = built(), built()

        def work(rank: int) -> None:
            torch.set_num_threads(1)  # a fork has no OpenMP threads
            with mock.patch.object(torch.distributed, "isend", wraps=torch.distributed.isend) as sent:
                (target if rank else source).spread(0, holds=not rank)
            self.assertLess(sent.call_count, 20)
            self.assert_same(source, target if rank else source)

        self.assertEqual([0, 0], ranks(2, work))

    def test_they_go_into_a_file_in_a_few_pieces_and_its_head_is_made_once(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            file = tensors.TensorFile(os.path.join(folder, "state"))
            state, other = built(), built()
            joins = mock.patch.object(tensors, "join_into", wraps=coalescing.join_into)
            with joins as copies, mock.patch.object(tensors.json, "dumps", wraps=tensors.json.dumps) as heads:
                write(os.path.join(folder, "state"), other.tensors(), file)
                write(os.path.join(folder, "state"), state.tensors(), file)
            self.assertLess(copies.call_count, 20)
            self.assertEqual(1, heads.call_count)
            other.load(read(os.path.join(folder, "state")))
            self.assert_same(state, other)

    def test_large_ones_are_alone_and_no_batch_is_larger_than_it_may_be(self) -> None:
        sizes = [1, 5, 40, 3, 3, 3, 10, 0, 2]
        with mock.patch.object(coalescing, "BYTES", 10):
            found = list(coalescing.batches(torch.empty(n, dtype=torch.uint8) for n in sizes))
        self.assertEqual([[1, 5], [40], [3, 3, 3], [10, 0], [2]], [[len(t) for t in b] for b in found])


class LoadingTest(unittest.TestCase):
    def test_modules_that_only_copy_are_copied(self) -> None:
        one, other = torch.nn.BatchNorm1d(3), torch.nn.BatchNorm1d(3)
        one(torch.randn(4, 3))
        with mock.patch.object(torch.nn.Module, "_load_from_state_dict", side_effect=AssertionError):
            loading.load(other, one.state_dict())
        self.assertTrue(torch.equal(one.running_mean, other.running_mean))

    def test_modules_with_ways_of_their_own_keep_them(self) -> None:
        class Counts(torch.nn.Linear):
            loaded = 0

            def _load_from_state_dict(self, *arguments: object) -> None:
                self.loaded += 1
                super()._load_from_state_dict(*arguments)

        own, model = Counts(2, 2), torch.nn.Sequential(torch.nn.Linear(2, 2))
        loading.load(own, own.state_dict())
        self.assertEqual(1, own.loaded)
        heard: list = []
        model._register_load_state_dict_pre_hook(lambda *arguments: heard.append(arguments))
        loading.load(model, model.state_dict())
        self.assertEqual(1, len(heard))

    def test_what_does_not_fit_is_said_as_ever(self) -> None:
        model = torch.nn.Linear(2, 2)
        with self.assertRaises(RuntimeError):
            loading.load(model, torch.nn.Linear(2, 3).state_dict())
        with self.assertRaises(RuntimeError):
            loading.load(model, {})


if __name__ == "__main__":
    unittest.main()
