"""What an interrupted step has changed before its update is undone, or the rank holds no state."""

from __future__ import annotations

import copy
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
from muster._state import rollback, unseen_updates
from muster._state.state import State


class UndoTest(unittest.TestCase):
    def setUp(self) -> None:
        torch.manual_seed(1)
        self.model = torch.nn.ModuleDict({"student": torch.nn.Linear(4, 1), "teacher": torch.nn.Linear(4, 1)})
        self.model.register_buffer("calls", torch.zeros(()))
        self.use(torch.optim.Adam(self.model["student"].parameters(), lr=0.1))
        rarely = mock.patch.object(rollback, "CHECKSUM_SHARE", 1e-12)  # only in the first steps
        rarely.start()
        self.addCleanup(rarely.stop)

    def use(self, optimizer: torch.optim.Optimizer) -> None:
        self.optimizer = optimizer
        self.state = State({"model": self.model, "optimizer": optimizer})

    def closure(self) -> Any:
        self.optimizer.zero_grad()
        loss = (self.model["student"](torch.eye(4)) - torch.arange(4.0)[:, None]).pow(4).sum()
        loss.backward()
        return loss

    def values(self) -> str:
        with mock.patch.object(torch.Tensor, "__repr__", lambda tensor: repr(tensor.tolist())):
            return repr(copy.deepcopy((self.model.state_dict(), self.optimizer.state_dict())))

    def train(self, change: Callable[[], Any], steps: int = 4) -> str:
        """Returns the values with which the next step begins."""
        for _ in range(steps):
            self.state.begins()
            change()
            self.optimizer.step(self.closure)
        self.state.begins()
        return self.values()

    def test_a_change_of_each_step_is_put_back(self) -> None:
        changes: dict[str, Callable[[], Any]] = {
            "through data": lambda: self.model["teacher"].weight.data.mul_(0.9),
            "in place": lambda: self.model["teacher"].weight.detach().mul_(0.9),
            "data assigned": lambda: setattr(self.model["teacher"].weight, "data", self.model["teacher"].weight.data * 0.9),
            "trained": lambda: self.model["student"].weight.data.mul_(0.9),
            "buffer assigned": lambda: setattr(self.model, "calls", self.model.calls + 1),
            "learning rate": lambda: self.optimizer.param_groups[0].update(lr=self.optimizer.param_groups[0]["lr"] / 2),
        }
        for name, change in changes.items():
            with self.subTest(name):
                self.setUp()
                before = self.train(change)
                change()
                self.assertEqual(4, self.state.held(4))
                self.assertEqual(before, self.values())

    def test_after_an_update_through_a_method_that_was_bound_earlier_no_state_is_held(self) -> None:
        optimizer = torch.optim.Adam(self.model["student"].parameters(), lr=0.1)
        bound = optimizer.step
        said: list[str] = []
        self.state = State({"model": self.model, "optimizer": optimizer}, say=said.append)
        for _ in range(4):
            self.state.begins()
            bound(self.closure)
            self.state.ends()
        self.state.begins()
        bound(self.closure)
        self.assertEqual(-1, self.state.held(4))
        self.assertEqual([unseen_updates.WARNING], said)

    def test_an_update_of_a_state_that_two_optimizers_share_is_no_unseen_one(self) -> None:
        inner, outer = (torch.optim.Adam(self.model["student"].parameters(), lr=0.1) for _ in range(2))
        outer.state, say = inner.state, mock.Mock()
        state = State({"model": self.model, "inner": inner, "outer": outer}, say=say)
        state.begins()
        inner.step(self.closure)
        state.ends()
        state.begins()
        self.assertEqual(1, state.held(1))
        say.assert_not_called()

    def test_after_a_change_that_was_never_seen_before_no_state_is_held(self) -> None:
        changes: list[Callable[[], Any]] = [
            lambda: self.model["teacher"].weight.data.mul_(0.9),
            lambda: self.model["student"].weight.detach().mul_(0.9),
        ]
        for change in changes:
            self.setUp()
            self.train(lambda: None)
            change()
            self.assertEqual(-1, self.state.held(4))

    def test_an_occasional_write_through_data_to_an_average_is_found(self) -> None:
        for _ in range(4):
            self.state.begins()
            self.optimizer.step(self.closure)
            self.model["teacher"].weight.data.mul_(0.9)
        self.state.begins()
        self.model["teacher"].weight.data.mul_(0.9)
        self.assertEqual(-1, self.state.held(4))

    def test_parameters_that_change_only_in_or_after_the_update_are_not_copied(self) -> None:
        for _ in range(4):
            self.state.begins()
            self.optimizer.step(self.closure)
            self.model["teacher"].weight.data.mul_(0.9)
        cloned = []
        with mock.patch.object(torch.Tensor, "clone", lambda tensor: cloned.append(tensor) or torch.clone(tensor)):
            self.state.begins()
        self.assertEqual([id(self.model.calls)], [id(tensor) for tensor in cloned])
        self.assertEqual(4, self.state.held(4))

    def interrupt(self, call: int) -> None:
        calls = []

        def closure() -> Any:
            calls.append(1)
            if len(calls) == call:
                raise RuntimeError("connection closed by peer")
            return self.closure()

        with self.assertRaises(RuntimeError):
            self.optimizer.step(closure=closure)

    def test_an_interrupted_closure_keeps_the_state(self) -> None:
        before = self.train(lambda: None)
        self.interrupt(1)
        self.assertEqual((4, before), (self.state.held(4), self.values()))

    def test_an_update_that_is_interrupted_in_a_later_call_of_its_closure_is_undone(self) -> None:
        self.use(torch.optim.LBFGS(self.model["student"].parameters(), lr=0.01, max_iter=4))
        before = self.train(lambda: None, steps=2)
        self.interrupt(3)
        self.assertEqual((2, before), (self.state.held(2), self.values()))

    def test_after_an_update_with_a_closure_no_state_is_held(self) -> None:
        self.train(lambda: None)
        self.optimizer.step(self.closure)
        self.assertEqual(-1, self.state.held(4))
