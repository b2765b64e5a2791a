"""Muster's own states pass Transformer Engine's guard against pickles, and the script's own loads do not."""

from __future__ import annotations

import os

import pytest
import torch
from frameworks.fp8_layer import VARIABLE, Scaling
from muster._state import extra_states
from muster._state.state import State


def trained(steps: int) -> tuple[State, torch.nn.Sequential]:
    model = torch.nn.Sequential(torch.nn.Linear(2, 2), Scaling())
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    state = State({"model": model, "optimizer": optimizer})
    for _ in range(steps):
        state.begins()
        model(torch.ones(2)).sum().backward()
        optimizer.step()
    return state, model


@pytest.mark.parametrize("from_snapshot", [False, True])
def test_a_new_model_takes_the_state_and_stays_guarded(from_snapshot: bool) -> None:
    (former, before), (state, model) = trained(2), trained(0)
    state.load(former.tensors()) if from_snapshot else state.take(former)
    assert model[1].history == before[1].history != ()
    with pytest.raises(RuntimeError, match="Refusing"):
        model.load_state_dict(before.state_dict())


def test_an_interrupted_step_is_undone() -> None:
    state, model = trained(2)
    state.begins()
    history = model[1].history
    model(torch.ones(2))
    assert state.held(2) == 2
    assert model[1].history == history


def test_the_script_s_own_value_returns_after_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, "0")
    with pytest.raises(KeyError), extra_states.trusted():
        raise KeyError
    assert os.environ[VARIABLE] == "0"
