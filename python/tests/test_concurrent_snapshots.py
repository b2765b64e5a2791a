"""Snapshots that are copied during the next step, with a fake copy."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import torch
from answering import answer_at_once, sent
from muster._snapshots import saver as module
from muster._snapshots.buffers import Buffers
from muster._state.state import State
from muster._tensors.host_memory import available_bytes
from muster._tensors.tensors import TensorFile


@pytest.fixture
def saving(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(module, "on_gpu", lambda _: True)
    monkeypatch.setattr("muster._snapshots.buffers.Registration", mock.Mock())
    parts = mock.Mock()
    monkeypatch.setattr("muster._snapshots.writer.Staging", lambda: parts.staging)
    parts.agent.configure_mock(welcome={"controlPage": str(tmp_path / "page")}, save_every=1)
    (tmp_path / "buffer").write_bytes(bytes(8))
    answer_at_once(parts.agent, reserve=lambda: {"file": str(tmp_path / "buffer"), "offset": 0, "bytes": 8, "dataOffset": 0})
    parts.run.configure_mock(generation=1, step=4, step_ns=9, sharded=False, form={"shard": 0, "shards": 1}, rank=0, world_size=1)
    parts.run.tensors.return_value = {"a": torch.zeros(2)}
    parts.run.state.steady.return_value = []
    parts.saver = module.Saver(parts.agent)
    return parts


def test_the_step_goes_on_and_the_snapshot_keeps_its_number(saving: Any, tmp_path: Path) -> None:
    copied = threading.Event()
    saving.staging.begin.side_effect = lambda _found, _steady, rooms: rooms["a"].fill_(1)
    saving.staging.finish.side_effect = copied.wait
    saving.saver.after(saving.run)
    assert not sent(saving.agent, "filled")
    saving.run.step = 5
    copied.set()
    saving.saver.finish()
    assert saving.agent.link.send.call_args[1]["step"] == 4
    assert torch.frombuffer(bytearray((tmp_path / "buffer").read_bytes()), dtype=torch.float32).tolist() == [1, 1]


def test_a_state_that_changed_during_the_copy_is_not_saved(saving: Any) -> None:
    saving.staging.finish.return_value = False
    saving.saver.after(saving.run)
    saving.saver.before_update(saving.run)
    saving.saver.finish()
    assert not sent(saving.agent, "filled")
    saving.staging.finish.return_value = True
    saving.saver.after(saving.run)
    saving.saver.finish()
    assert len(sent(saving.agent, "filled")) == 1


def test_without_pinned_memory_the_step_waits_for_the_copy(saving: Any) -> None:
    saving.staging.begin.side_effect = RuntimeError("out of memory")
    saving.saver.after(saving.run)
    assert saving.agent.link.send.call_args[0] == ("filled",)


def test_the_step_of_the_scripts_checkpoint_is_saved_outside_the_interval(saving: Any) -> None:
    saving.agent.save_every, saving.run.extra_snapshot = 64, 5
    for saving.run.step in (4, 5):
        saving.saver.after(saving.run)
    saving.saver.finish()
    assert [each["step"] for each in sent(saving.agent, "filled")] == [5]


def buffer_for(found: dict[str, Any], path: Path, disk: str | None = None) -> Any:
    layout = TensorFile("").layout(found)
    path.write_bytes(bytes(layout.size))
    buffer = Buffers(disk).open({"file": str(path), "offset": 0, "bytes": layout.size, "dataOffset": 0}, layout)[0]
    buffer.register()
    return buffer


def test_the_places_of_a_buffer_hold_what_a_write_would(saving: Any, tmp_path: Path) -> None:
    found = {"a": torch.randn(3, 2).T, "b": torch.tensor(7), "c": torch.zeros(0, 4, dtype=torch.float16), "d": torch.tensor([True])}
    buffer_for(found, tmp_path / "written").write(found)
    for name, place in buffer_for(found, tmp_path / "placed").places(found).items():
        place.copy_(found[name])
    assert (tmp_path / "placed").read_bytes() == (tmp_path / "written").read_bytes()


def test_a_buffer_on_disk_has_no_places_so_the_step_waits(saving: Any, tmp_path: Path) -> None:
    found = {"a": torch.ones(5, dtype=torch.uint8)}
    buffer = buffer_for(found, tmp_path / "buffers", disk=str(tmp_path))
    assert buffer.places(found) is None
    buffer.write(found)
    assert (tmp_path / "buffers").read_bytes() == bytes([1] * 5)


def test_the_cache_of_a_control_group_counts_as_available(tmp_path: Path) -> None:
    files = {
        "proc/meminfo": "MemTotal: 90 kB\nMemAvailable: 80 kB\n",
        "proc/self/cgroup": "0::/pod/rank\n",
        "sys/fs/cgroup/pod/rank/memory.max": "max\n",
        "sys/fs/cgroup/pod/memory.max": "5000\n",
        "sys/fs/cgroup/pod/memory.current": "4900\n",
        "sys/fs/cgroup/pod/memory.stat": "anon 900\ninactive_file 3000\n",
    }
    assert available_bytes(tmp_path) is None
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert available_bytes(tmp_path) == 3100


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
