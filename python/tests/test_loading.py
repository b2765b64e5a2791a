"""An object that takes a state has exactly that state afterwards."""

from __future__ import annotations

import warnings

import pytest
import torch
from muster._state.state import State


def mixed_precision() -> tuple[State, dict[str, torch.Tensor]]:
    """A state, and what its optimizer keeps for the weight."""
    model = torch.nn.Linear(4, 4, bias=False).bfloat16()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    return State({"model": model, "optimizer": optimizer}), optimizer.state[model.weight]


@pytest.mark.parametrize("from_snapshot", [False, True])
def test_an_optimizer_keeps_a_state_that_is_wider_than_its_parameter(from_snapshot: bool) -> None:
    former, kept = mixed_precision()
    kept.update(moment=torch.randn(4, 4), updates=torch.tensor(1001))
    state, _ = mixed_precision()
    with warnings.catch_warnings():
        warnings.simplefilter("error", FutureWarning)
        if from_snapshot:
            state.load(former.tensors())
        else:
            state.take(former)
    (loaded,) = state.optimizers[0].state.values()
    torch.testing.assert_close(loaded, kept, rtol=0, atol=0)
