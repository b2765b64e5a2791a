"""Copies from an emulated GPU while the script changes its tensors."""

from __future__ import annotations

import mmap
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import torch
from muster._snapshots import staging as module
from muster._snapshots.buffers import Buffers
from muster._snapshots.preparation import Preparation
from muster._snapshots.staging import Staging
from muster._snapshots.steadiness import Steadiness
from muster._tensors import device_sums
from muster._tensors.registration import Registration

CHANGES = {
    "negated": lambda tensor: tensor.data.neg_(),
    "doubled": lambda tensor: tensor.data.mul_(2),
    "rolled": lambda tensor: tensor.data.copy_(tensor.roll(2)),
    "its last element": lambda tensor: tensor.data[-1:].add_(1),
}


@pytest.fixture(autouse=True)
def small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(device_sums, "BATCH_BYTES", 2 * device_sums.ROW_BYTES)


def rooms_for(found: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
    return {name: torch.zeros(each.shape, dtype=each.dtype).pin_memory() for name, each in found.items()}


def test_tensors_of_any_size_and_layout_arrive() -> None:
    flat = torch.randn(20_001, device="cuda")
    found = {"large": flat, "misaligned": flat[1:], "turned": flat[:6000].view(30, 200).T, "empty": flat[:0], "number": flat[7]}
    found |= {"bytes": flat.view(torch.uint8)[3:9000], "truths": flat[:5] > 0, "on the host": torch.ones(3)}
    staging, rooms = Staging(), rooms_for(found)
    staging.begin(found, found.keys(), rooms)
    staging.hold_update()
    expected = {name: each.to("cpu", copy=True, non_blocking=True) for name, each in found.items()}
    flat.zero_()
    assert staging.finish()
    torch.cuda.synchronize()
    assert [name for name in found if not torch.equal(rooms[name], expected[name])] == []


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_that_is_undone_before_the_copy_ends_spoils_only_that_copy(change: str, monkeypatch: pytest.MonkeyPatch) -> None:
    found = {"weights": torch.randn(8192, device="cuda")}
    before, send = found["weights"].clone(), module._send

    def send_changed(*arguments: Any) -> torch.Tensor:
        CHANGES[change](found["weights"])
        sums = send(*arguments)
        found["weights"].data.copy_(before)
        return sums

    monkeypatch.setattr(module, "_send", send_changed)
    staging, rooms = Staging(), rooms_for(found)
    staging.begin(found, found.keys(), rooms)
    assert not staging.finish()
    staging.begin(found, found.keys(), rooms)
    assert staging.finish()
    assert torch.equal(rooms["weights"], before.cpu())


@pytest.mark.parametrize("is_true", [False, True])
def test_a_doubt_spoils_the_copy_if_it_is_true(is_true: bool) -> None:
    staging = Staging()
    staging.begin({}, (), {}, doubt=torch.tensor(is_true, device="cuda"))
    assert staging.finish() is not is_true


def test_a_piece_is_steady_only_once_it_has_lasted_until_an_update() -> None:
    pieces: Any = {name: torch.randn(4000, device="cuda").view(torch.uint8) for name in ("kept", "freed", *CHANGES)}
    steadiness = Steadiness()
    steadiness.watch(pieces)
    assert not steadiness.steady()
    for name, change in CHANGES.items():
        change(pieces[name].view(torch.float32))
    pieces["freed"].untyped_storage().resize_(0)
    steadiness.compare()
    assert steadiness.steady() == {"kept"}


def test_a_capture_waits_for_the_buffers_to_be_registered(tmp_path: Path) -> None:
    (tmp_path / "buffers").write_bytes(bytes(8192))
    buffers, answer = Buffers(None), Future()
    preparation, graph, ones = Preparation(buffers), torch.cuda.CUDAGraph(), torch.ones(4, device="cuda")
    preparation.begin(lambda: answer, ones.device)
    late = threading.Timer(1, answer.set_result, [{"file": str(tmp_path / "buffers"), "offsets": [0], "sizes": [8192]}])
    late.start()  # stands for a slow allocation; a capture that did not wait would be under way by then
    with torch.cuda.graph(graph):
        preparation.wait()
        ones.mul_(2)
    graph.replay()
    graph.replay()
    assert ones.tolist() == [4] * 4
    assert buffers.map(str(tmp_path / "buffers"), 0, 8192)[0].is_registered


def test_a_registration_that_is_freed_during_a_capture_ends_after_it() -> None:
    registrations, ones = [Registration(mmap.mmap(-1, 4096))], torch.ones(4, device="cuda")
    with torch.cuda.graph(torch.cuda.CUDAGraph()), ThreadPoolExecutor() as other:
        other.submit(registrations.clear).result()
        ones.mul_(2)
