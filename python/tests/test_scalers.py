"""A gradient scaler and an optimizer that outlive an interrupted step."""

from unittest import mock

import muster
import pytest
import torch
from muster._state.state import State

pytestmark = pytest.mark.skipif(torch.__version__ < "2.4", reason="needs a gradient scaler and fused optimizers on CPUs")


class Job:
    def __init__(self, unscales, registers=True):
        torch.manual_seed(0)
        self.model, self.unscales, self.registers = torch.nn.Linear(2, 2), unscales, registers
        self.optimizer = torch.optim.AdamW(self.model.parameters(), fused=True)
        self.scaler = torch.amp.GradScaler("cpu", init_scale=4.0, growth_interval=2)

    def enter(self, before_update=lambda _: None):
        scaler = {"scaler": self.scaler} if self.registers else {}
        state = State({"model": self.model, "optimizer": self.optimizer, **scaler}, before_update)
        state.begins()
        return state

    def step(self):
        self.optimizer.zero_grad()
        self.scaler.scale(self.model(torch.ones(2)).sum()).backward()
        if self.unscales:
            self.scaler.unscale_(self.optimizer)
        self.scaler.step(self.optimizer)
        self.scaler.update()

    def result(self):
        return self.optimizer.state[self.model.weight]["exp_avg"].tolist(), self.model.weight.tolist(), self.scaler.state_dict()


@pytest.mark.parametrize(("unscales", "registers"), [(False, True), (True, True), (False, False)])
def test_an_interrupted_update_is_repeated_with_the_same_scale(unscales, registers):
    calm, job = Job(unscales), Job(unscales, registers)
    state = job.enter(mock.Mock(side_effect=muster.GroupEnded))
    with pytest.raises(muster.GroupEnded):
        job.step()
    assert state.held(0) == 0
    job.enter()
    for each in (calm, job):
        each.step()
    assert job.result() == calm.result()


def test_an_optimizer_keeps_a_scale_of_its_own():
    job = Job(unscales=False)
    job.optimizer.grad_scale = own = torch.tensor(2.0)
    state = job.enter(mock.Mock(side_effect=muster.GroupEnded))
    with pytest.raises(muster.GroupEnded):
        job.step()
    state.held(0)
    assert job.optimizer.grad_scale is own


def test_the_scale_is_read_only_when_it_is_put_back():
    job = Job(unscales=False)
    state = job.enter()
    job.step()
    before = job.scaler.state_dict()
    with mock.patch.object(torch.Tensor, "item", side_effect=AssertionError("it would wait for a GPU")):
        state.begins()
    job.scaler.update(64.0)
    assert (state.held(1), job.scaler.state_dict()) == (1, before)
