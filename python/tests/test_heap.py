"""The heap of a spare, and of a rank that recovers. Tests that change the allocator run in a process of their own."""

from __future__ import annotations

import resource
from typing import TYPE_CHECKING
from unittest import mock

import torch
from muster._tensors import heap
from processes import ranks

if TYPE_CHECKING:
    from pathlib import Path

ELEMENTS = heap.MODEL_BYTES_MIN // 4


def trained(folder: Path, elements: int) -> heap.Heap:
    own = heap.Heap(str(folder))
    own.note([torch.empty(elements)])
    for _ in range(heap.WARM_STEPS):
        own.stepped()
    return own


def reclaimable() -> int:
    with open("/proc/self/smaps_rollup", encoding="ascii") as file:
        return next(int(line.split()[1]) << 10 for line in file if line.startswith("LazyFree:"))


def faults() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt


def test_a_spare_builds_a_model_in_pages_that_it_has_faulted_in(tmp_path: Path) -> None:
    def work(_: int) -> None:
        torch.set_num_threads(1)  # a fork has no OpenMP threads
        trained(tmp_path, ELEMENTS)
        with mock.patch.object(heap, "available_bytes", return_value=1 << 40):
            heap.Heap(str(tmp_path)).prepare(lambda _: False)
        assert reclaimable() > (heap.PREPARED_MODELS - 1) * heap.MODEL_BYTES_MIN
        torch.ones(1024).sum()
        before = faults()
        model = torch.ones(3 * ELEMENTS)
        assert faults() - before < model.numel() * 4 // resource.getpagesize() // 10
        assert model.eq(1).all()

    assert ranks(1, work) == [0]


def test_a_spare_does_nothing_for_a_small_model_or_during_a_recovery(tmp_path: Path) -> None:
    def work(_: int) -> None:
        for elements in (ELEMENTS // 2, ELEMENTS):
            rank = trained(tmp_path, elements)
            if elements == ELEMENTS:
                rank.recovers()
            spare, answers = heap.Heap(str(tmp_path)), iter([False, False, True])
            spare.prepare(lambda _, answers=answers: next(answers))
            assert not spare._keeps

    assert ranks(1, work) == [0]


def test_the_gradients_of_a_small_model_are_faulted_in_once(tmp_path: Path) -> None:
    def step() -> int:
        before = faults()
        gradients = [b"1" * (64 << 10) for _ in range(2000)]
        return (faults() - before) // len(gradients)

    def work(_: int) -> None:
        trained(tmp_path, 1024)
        assert [step() for _ in range(4)][-1] == 0  # the first steps may trim a heap that was inherited

    assert ranks(1, work) == [0]


def test_a_spare_takes_no_memory_that_is_scarce(tmp_path: Path) -> None:
    trained(tmp_path, ELEMENTS)
    spare = heap.Heap(str(tmp_path))
    assert heap.available_bytes() > 0
    with mock.patch.object(heap, "available_bytes", return_value=2 * heap.MODEL_BYTES_MIN):
        spare.prepare(lambda _: False)
    assert not spare._keeps


def test_a_spare_prepares_as_much_as_fits(tmp_path: Path) -> None:
    def work(_: int) -> None:
        trained(tmp_path, ELEMENTS)
        with mock.patch.object(heap, "available_bytes", return_value=9 * heap.MODEL_BYTES_MIN):
            heap.Heap(str(tmp_path)).prepare(lambda _: False)
        assert heap.MODEL_BYTES_MIN < reclaimable() <= 3 * heap.MODEL_BYTES_MIN + heap.PIECE_BYTES

    assert ranks(1, work) == [0]
