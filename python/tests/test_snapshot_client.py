"""Requests that a recovery cuts short, with a test that answers for the agent."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import torch
from muster._agent.requests import Requests
from muster._snapshots import client as module
from muster._snapshots.client import STOPPING, Client, Point
from muster._tensors.tensors import TensorFile


@pytest.fixture
def agent(tmp_path: Path) -> Any:
    made = mock.Mock(welcome={"controlPage": str(tmp_path / "page")})
    made.requests = Requests(made.link, made.page)
    return made


def test_the_late_answer_to_an_ended_group_is_not_taken_for_the_next(agent: Any, tmp_path: Path) -> None:
    client = Client(agent)
    with pytest.raises(OSError, match="the group ended"):
        client.recall(1, Point(1, 8), gives_up=lambda: True)

    def answer_both(*_: Any, **__: Any) -> None:
        agent.requests.takes({"type": "recalled", "problem": "cancelled"})
        TensorFile(str(tmp_path / "page.state")).write({"a": torch.ones(2)})
        agent.requests.takes({"type": "recalled", "problem": ""})

    agent.link.send.side_effect = answer_both
    assert client.recall(2, Point(1, 8))["a"].tolist() == [1, 1]
    assert not client.has_file()


def test_a_buffer_is_not_awaited_after_the_end_of_the_group(agent: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "RESERVE_SECONDS", 0)
    assert Client(agent).reserve({"a": torch.ones(2)}, gives_up=lambda: True, last=False) is None


def test_a_snapshot_is_settled_only_by_the_agents_answer(agent: Any) -> None:
    client = Client(agent)
    client.hold()
    assert client.settle(lambda: True) == STOPPING
    client.complete(client.file, step=8)
    assert not client.is_free()
    threading.Thread(target=agent.requests.takes, args=({"type": "kept", "problem": "no room"},)).start()
    assert client.settle() == "no room"


def test_a_closed_connection_ends_the_wait(agent: Any) -> None:
    client = Client(agent)
    client.complete(client.file, step=8)
    threading.Thread(target=agent.requests.close).start()
    assert client.settle() == STOPPING
