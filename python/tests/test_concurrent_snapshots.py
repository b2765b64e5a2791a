"""Snapshots that are copied during the next step, with a stand-in for the copy."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import torch
from muster._saving import saver as module
from muster._state.state import State
from muster._tensors.tensors import read


@pytest.fixture
def saving(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(module, "on_gpu", lambda _: True)
    parts = mock.Mock()
    monkeypatch.setattr(module, "Staging", lambda: parts.staging)
    parts.agent.configure_mock(welcome={"controlPage": str(tmp_path / "page")}, save_every=1, file_is_free=True)
    parts.run.configure_mock(generation=1, step=4, step_ns=9, sharded=False, form={"shard": 0, "shards": 1})
    parts.run.tensors.return_value = {"a": torch.zeros(2)}
    parts.saver = module.Saver(parts.agent)
    return parts


def test_the_step_goes_on_and_the_snapshot_keeps_its_number(saving: Any, tmp_path: Path) -> None:
    copied = threading.Event()
    saving.staging.finish.side_effect = lambda: copied.wait() and {"a": torch.ones(2)}
    saving.saver.after(saving.run)
    saving.agent.link.send.assert_not_called()
    saving.run.step = 5
    copied.set()
    saving.saver.finish()
    assert saving.agent.link.send.call_args[1]["step"] == 4
    assert read(str(tmp_path / "page.state"))["a"].tolist() == [1, 1]


def test_a_state_that_changed_during_the_copy_is_not_saved(saving: Any) -> None:
    saving.staging.finish.return_value = None
    saving.saver.after(saving.run)
    saving.saver.before_update(saving.run)
    saving.saver.finish()
    saving.agent.link.send.assert_not_called()
    saving.agent.release_file.assert_called_once()


def test_without_pinned_memory_the_step_waits_for_the_copy(saving: Any) -> None:
    saving.staging.begin.side_effect = RuntimeError("out of memory")
    saving.saver.after(saving.run)
    assert saving.agent.link.send.call_args[0] == ("keep",)


def test_buffers_and_parameters_that_change_in_a_step_are_not_steady() -> None:
    model = torch.nn.BatchNorm1d(2)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    state = State({"model": model, "optimizer": optimizer})
    state.begins()
    model.bias.data.add_(1)
    model(torch.randn(4, 2)).sum().backward()
    optimizer.step()
    momenta = [of["momentum_buffer"] for of in optimizer.state.values()]
    assert [id(tensor) for tensor in state.steady()] == [id(tensor) for tensor in (model.weight, *momenta)]
