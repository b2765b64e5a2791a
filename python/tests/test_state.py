"""Which step the objects of a training function are of when it is cut short."""
import unittest

import torch

from muster._state.state import State


class HeldTest(unittest.TestCase):
    def setUp(self):
        torch.manual_seed(1)
        self.model = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.BatchNorm1d(4))
        self.one = torch.optim.SGD(self.model[0].parameters(), lr=0.1)
        self.other = torch.optim.SGD(self.model[1].parameters(), lr=0.1)
        self.state = State({"model": self.model, "one": self.one, "other": self.other})

    def backward(self):
        self.model(torch.randn(8, 4)).square().sum().backward()

    def test_before_an_update_it_is_the_committed_step(self):
        self.state.begins()
        mean = self.model[1].running_mean.clone()
        self.backward()
        self.assertFalse(torch.equal(mean, self.model[1].running_mean))
        self.assertEqual(7, self.state.held(7))
        self.assertTrue(torch.equal(mean, self.model[1].running_mean), "buffers are put back")

    def test_once_an_update_has_begun_it_is_none(self):
        self.state.begins()
        self.backward()
        self.one.step()
        self.assertEqual(-1, self.state.held(7))
        self.assertTrue(self.state.updated())

    def test_an_update_that_is_prevented_has_not_begun(self):
        def over(_):
            raise RuntimeError("the group is over")

        state = State({"model": self.model, "one": self.one}, over)
        state.begins()
        with self.assertRaises(RuntimeError):
            self.one.step()
        self.assertEqual(7, state.held(7))

    def test_schedulers_are_put_back(self):
        scheduler = torch.optim.lr_scheduler.StepLR(self.one, 1)
        state = State({"one": self.one, "scheduler": scheduler})
        state.begins()
        scheduler.last_epoch = 5
        state.held(7)
        self.assertEqual(0, scheduler.last_epoch)

    def test_schedulers_still_see_the_updates(self):
        scheduler = torch.optim.lr_scheduler.StepLR(self.one, 1, gamma=0.5)
        self.state.begins()
        self.one.step()
        scheduler.step()
        self.assertEqual(0.05, self.one.param_groups[0]["lr"])


class TakeTest(unittest.TestCase):
    def test_a_new_model_takes_the_values_of_the_former(self):
        former, new = torch.nn.Linear(3, 3), torch.nn.Linear(3, 3)
        State({"model": new}).take(State({"model": former}))
        self.assertTrue(torch.equal(former.weight, new.weight))
        self.assertIsNot(former.weight, new.weight)

    def test_a_module_that_one_rank_alone_has_is_not_in_the_digest(self):
        model = torch.nn.Linear(4, 4)
        with_average = State({"m": model, "average": torch.nn.Linear(4, 4)})
        self.assertEqual(State({"m": model}).digest({"m"}), with_average.digest({"m"}))
        self.assertNotEqual(State({"m": model}).digest(), with_average.digest({"m", "average"}))

    def test_the_same_parameters_have_the_same_digest(self):
        one, other = torch.nn.Linear(3, 3), torch.nn.Linear(3, 3)
        self.assertNotEqual(State({"m": one}).digest(), State({"m": other}).digest())
        other.load_state_dict(one.state_dict())
        self.assertEqual(State({"m": one}).digest(), State({"m": other}).digest())


if __name__ == "__main__":
    unittest.main()
