"""Snapshot buffers are made ready on a thread of their own, with fakes for the agent and for CUDA."""

from __future__ import annotations

import contextlib
import threading
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import torch
from answering import answer_at_once, sent
from muster._snapshots import saver
from muster._snapshots.buffers import LARGE_BYTES_MIN
from muster._snapshots.client import Client, Point
from muster._snapshots.store_snapshots import Snapshots

BYTES = LARGE_BYTES_MIN + (1 << 20)


@pytest.fixture
def rig(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    parts, path = mock.Mock(), tmp_path / "buffers"
    with open(path, "wb") as file:
        file.truncate(2 * BYTES)
    regions = [{"file": str(path), "offset": at, "bytes": BYTES, "dataOffset": 0, "problem": None} for at in (0, BYTES)]
    parts.registering, parts.may_register = [], threading.Event()

    def register(_: Any) -> bool:
        parts.registering.append(threading.current_thread())
        return parts.may_register.wait(30)

    monkeypatch.setattr("muster._snapshots.buffers.Registration", register)
    monkeypatch.setattr("muster._snapshots.writer.Staging", lambda: parts.staging)
    monkeypatch.setattr(torch.cuda, "device", lambda _: contextlib.nullcontext())
    parts.agent.configure_mock(welcome={"controlPage": str(tmp_path / "page")}, save_every=16)
    prepared = {"file": str(path), "offsets": [0, BYTES], "sizes": [BYTES] * 2}
    answer_at_once(parts.agent, prepare=lambda: prepared, reserve=lambda: regions.pop(0))
    form = {"shard": 0, "shards": 2, "hostOf": [0, 0]}
    parts.run.configure_mock(generation=1, step_ns=9, sharded=True, form=form, rank=0, world_size=2, own=None, extra_snapshot=0)
    parts.run.tensors.return_value = {"a": torch.ones(LARGE_BYTES_MIN, dtype=torch.uint8)}
    parts.run.state.steady.return_value = []
    parts.saver = saver.Saver(parts.agent)
    yield parts
    parts.may_register.set()
    for thread in threading.enumerate():
        if thread.name == "muster-buffers":
            thread.join()


def on_a_gpu(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(saver, "on_gpu", lambda _: True)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: mock.Mock(pci_domain_id=0, pci_bus_id=0x3B, pci_device_id=0))
    monkeypatch.setattr(saver, "gpu_of", lambda _: torch.device("cuda", 1), raising=False)


def train(rig: Any, steps: range) -> None:
    for rig.run.step in steps:
        rig.saver.after(rig.run)
        rig.saver.finish()


def test_steps_continue_while_both_buffers_are_registered(rig: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    on_a_gpu(monkeypatch)
    train(rig, range(1, 16))
    rig.may_register.set()
    train(rig, range(16, 33))
    assert [each["step"] for each in sent(rig.agent, "filled")] == [16, 32]
    assert len(rig.registering) == 2
    assert threading.current_thread() not in rig.registering
    (request,) = sent(rig.agent, "prepare")
    assert LARGE_BYTES_MIN < request["bytes"] < 1.001 * LARGE_BYTES_MIN
    assert request["savers"] == 2


def test_a_recovery_does_not_wait_for_the_buffers(rig: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    on_a_gpu(monkeypatch)
    train(rig, range(1, 16))
    rig.agent.over.return_value = True
    train(rig, range(16, 17))
    assert not sent(rig.agent, "reserve")


def test_on_cpus_they_are_made_halfway_to_the_first_snapshot(rig: Any) -> None:
    train(rig, range(1, 8))
    assert not sent(rig.agent, "prepare")
    train(rig, range(8, 17))
    assert len(sent(rig.agent, "prepare")) == 1
    assert not rig.registering
    assert rig.agent.link.send.call_args[0] == ("filled",)


def test_those_of_a_small_state_are_left_to_its_first_snapshot(rig: Any) -> None:
    rig.run.tensors.return_value = {"a": torch.ones(3)}
    train(rig, range(1, 17))
    assert [call[0][0] for call in rig.agent.link.send.call_args_list] == ["reserve", "filled"]


def test_the_files_of_a_framework_go_into_prepared_buffers(rig: Any) -> None:
    snapshots = Snapshots(Client(rig.agent), 1, 0, 2)
    files = {"model.pt": [torch.ones(LARGE_BYTES_MIN, dtype=torch.uint8)]}
    snapshots.prepare(files, 2)
    written = snapshots.write(16, files, {}, Point(0, 0), 2, waits=False)
    assert written and written.files["model.pt"].all()
    assert [call[0][0] for call in rig.agent.link.send.call_args_list] == ["prepare", "reserve"]
