"""The barrier of the ranks of one host, in real processes."""

import os
import random
from unittest import mock

import pytest
import torch
import torch.distributed as dist
from muster._groups import host_barrier
from muster._groups.host_barrier import STATE, HostBarrier
from processes import ranks


def opened(path, size):
    return HostBarrier(os.open(path, os.O_CREAT | os.O_RDWR), 0, size)


@pytest.mark.parametrize("patiences", [[60], [0, 0.0001, 0.01]])
@pytest.mark.parametrize("syscall", [host_barrier.SYS_FUTEX, None], ids=["futex", "polling"])
def test_all_ranks_get_the_same_result_and_none_passes_early(tmp_path, monkeypatch, patiences, syscall):
    monkeypatch.setattr(host_barrier, "SYS_FUTEX", syscall)
    (tmp_path / "barrier").write_bytes(STATE.pack(10_000, 3))  # of an earlier start
    reached = torch.zeros(3).share_memory_()

    def work(rank):
        barrier, draws, results = opened(tmp_path / "barrier", 3), random.Random(rank), []
        for number in range(1, 300):
            host_barrier.WAIT_SECONDS, reached[rank] = draws.choice(patiences), number
            results.append(barrier.passes())
            if not results[-1]:
                dist.barrier()
            assert reached.min() >= number
        heard = [None] * 3
        dist.all_gather_object(heard, results)
        assert heard == [results] * 3
        assert len(patiences) > 1 or results == [False] + [True] * 298

    assert ranks(3, work) == [0] * 3


def test_a_rank_that_comes_after_another_has_given_up_does_not_pass(tmp_path):
    first, late = opened(tmp_path / "barrier", 2), opened(tmp_path / "barrier", 2)
    assert [each.passes() for each in (first, late, first, late)] == [False] * 4


def test_a_rank_sleeps_while_it_waits(tmp_path):
    barrier = opened(tmp_path / "barrier", 2)
    barrier.passes()
    with mock.patch("os.pread", wraps=os.pread) as reads:
        assert not barrier.passes()
    assert 2 <= reads.call_count <= 4


def test_ranks_that_share_no_file_seldom_try(tmp_path):
    barrier, tried = opened(tmp_path / "barrier", 2), set()
    for _ in range(130):
        assert not barrier.passes()
        tried.add(STATE.unpack_from((tmp_path / "barrier").read_bytes())[0])
    assert tried == {0, 1, 2, 3, 4, 64, 128}
