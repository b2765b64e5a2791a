"""Requests that a recovery cuts short, with a test that answers for the agent."""

from __future__ import annotations

import json
import os
import socket
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import torch
from muster._agent.requests import Requests
from muster._snapshots import client as module
from muster._snapshots import ring as ring_module
from muster._snapshots.client import STOPPING, Client, Point
from muster._snapshots.ring import PARCEL
from muster._tensors.tensors import LENGTH


@pytest.fixture
def tmp_path() -> Iterator[Path]:
    """Short enough for the path of a socket."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        yield Path(folder)


@pytest.fixture
def agent(tmp_path: Path) -> Any:
    made = mock.Mock(welcome={"controlPage": str(tmp_path / "page")})
    made.requests = Requests(made.link, made.page)
    return made


def offer(ring: str, tensors: list[Any], parcels: list[tuple[Any, ...]]) -> None:
    """One attempt of the agent, with one ring slot. Each parcel has the bytes, and the fields after the ring slot's number."""
    slots = Path(ring + ".slots")
    slots.write_bytes(bytes(64))
    table = json.dumps({"file": str(slots), "slots": 1, "tensors": tensors}).encode()
    with socket.socket(socket.AF_UNIX) as rank, slots.open("r+b") as file:
        rank.connect(ring)
        rank.sendall(LENGTH.pack(len(table)) + table)
        assert rank.recv(2, socket.MSG_WAITALL) == bytes(2)
        slots.unlink()
        for content, *fields in parcels:
            os.pwrite(file.fileno(), bytes(content), 0)
            rank.sendall(PARCEL.pack(0, *fields))
            assert rank.recv(1) == bytes(1)


def answer_after(agent: Any, *attempts: Any, problems: tuple[str, ...] = ("",)) -> None:
    def work(ring: str) -> None:
        for attempt in attempts:
            offer(ring, *attempt)
        for problem in problems:
            agent.requests.takes({"type": "recalled", "problem": problem})

    agent.link.send.side_effect = lambda _, ring, **__: threading.Thread(target=work, args=(ring,)).start()


def test_the_late_answer_to_an_ended_group_is_not_taken_for_the_next(agent: Any, tmp_path: Path) -> None:
    client = Client(agent)
    with pytest.raises(OSError, match="the group ended"):
        client.recall(1, Point(1, 8), gives_up=lambda: True)
    answer_after(agent, ([["a", "U8", [2]]], [([1, 1], 0, 0, 2, 1, 0)]), problems=("cancelled", ""))
    assert client.recall(2, Point(1, 8))["a"].tolist() == [1, 1]
    assert not list(tmp_path.iterdir())


def test_live_tensors_receive_only_what_fits_them(agent: Any) -> None:
    flat = torch.zeros(8, dtype=torch.uint8)
    live = {"view": flat[1:7].view(2, 3), "other shape": torch.zeros(3, dtype=torch.uint8), "turned": torch.zeros(2, 2, dtype=torch.uint8).T}
    tensors = [["view", "U8", [2, 3]], ["other shape", "U8", [1]], ["turned", "U8", [2, 2]], ["count", "I16", []], ["none", "F32", [0, 2]]]
    columns = [([2, 3, 5, 6], 0, 1, 2, 2, 3), ([1, 4], 0, 0, 1, 2, 3)]
    answer_after(agent, (tensors, [*columns, ([7], 1, 0, 1, 1, 0), ([1, 2, 3, 4], 2, 0, 4, 1, 0), ([1, 1], 3, 0, 2, 1, 0)]))
    found = Client(agent).recall(2, Point(1, 8), live=live)
    assert found["view"] is live["view"]
    assert flat.tolist() == [0, 1, 2, 3, 4, 5, 6, 0]
    assert [found[name].tolist() for name, _, _ in tensors[1:]] == [[7], [[1, 2], [3, 4]], 257, []]
    assert not (live["other shape"].any() or live["turned"].any())


def test_an_attempt_that_breaks_off_counts_only_if_a_later_one_succeeds(agent: Any) -> None:
    tensors = [["a", "U8", [2]]]
    broken, whole = (tensors, [([9], 0, 0, 1, 1, 0)]), (tensors, [([1, 2], 0, 0, 2, 1, 0)])
    answer_after(agent, broken, problems=("bytes changed",))
    with pytest.raises(OSError, match="bytes changed"):
        Client(agent).recall(2, Point(1, 8))
    answer_after(agent, broken, whole)
    assert Client(agent).recall(2, Point(1, 8))["a"].tolist() == [1, 2]


def test_files_that_the_memory_has_no_room_for_lie_on_disk(agent: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    agent.welcome["snapshots"] = [str(tmp_path / "disk")]
    monkeypatch.setattr(ring_module, "available_bytes", lambda: 0)
    answer_after(agent, ([["muster.file.0/a", "U8", [40 << 20]]], [([5], 0, 30 << 20, 1, 1, 0)]))
    (content,) = Client(agent).recall(2, Point(1, 8)).values()
    assert content[30 << 20] == 5
    assert any(line.startswith(f"{content.data_ptr():x}-") and f"{tmp_path}/disk" in line for line in Path("/proc/self/maps").read_text().splitlines())


def test_a_closed_connection_ends_a_recall(agent: Any) -> None:
    agent.link.send.side_effect = lambda *_, **__: threading.Thread(target=agent.requests.close).start()
    with pytest.raises(OSError, match="closed the connection"):
        Client(agent).recall(2, Point(1, 8))


def test_a_buffer_is_not_awaited_after_the_end_of_the_group(agent: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "RESERVE_SECONDS", 0)
    assert Client(agent).reserve({"a": torch.ones(2)}, gives_up=lambda: True, last=False) is None


def test_a_snapshot_is_settled_only_by_the_agents_answer(agent: Any) -> None:
    client = Client(agent)
    client.hold()
    assert client.settle(lambda: True) == STOPPING
    client.complete(step=8)
    assert not client.is_free()
    threading.Thread(target=agent.requests.takes, args=({"type": "kept", "problem": "no room"},)).start()
    assert client.settle() == "no room"


def test_a_closed_connection_ends_the_wait(agent: Any) -> None:
    client = Client(agent)
    client.complete(step=8)
    threading.Thread(target=agent.requests.close).start()
    assert client.settle() == STOPPING
