"""What a rank exchanges in a large group. Three processes stand for all its ranks: the last answers for the others too.

Run as a program, it prints the calls, bytes, CPU time and peak Python memory of a start with 291 tensors."""

from __future__ import annotations

import collections
import contextlib
import os
import tempfile
import time
import tracemalloc
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import torch
import torch.distributed as dist
from muster._checks import digest_exchange, replica_verdicts
from muster._checks.digests import Name, Piece
from muster._checks.peers import Entry, Peers
from muster._groups import reductions, replicas, spread
from processes import ranks

PROCESSES = 3


@contextlib.contextmanager
def counted(world_size: int) -> Iterator[collections.Counter[str]]:
    """Counts the calls of each collective, and the bytes that this rank receives."""
    counts: collections.Counter[str] = collections.Counter()
    real = dist.get_world_size()
    plain = {name: getattr(dist, name) for name in ("all_reduce", "all_gather", "broadcast")}

    def call(name: str, tensors: list[torch.Tensor], *arguments: Any, **named: Any) -> Any:
        counts.update({name: 1, "bytes": sum(each.numel() * each.element_size() for each in tensors)})
        return plain[name](*arguments, **named)

    def all_reduce(tensor: torch.Tensor, op: Any = dist.ReduceOp.SUM, **named: Any) -> Any:
        if op == dist.ReduceOp.SUM and dist.get_rank() == real - 1:
            tensor *= world_size - real + 1
        return call("all_reduce", [tensor], tensor, op, **named)

    def all_gather(heard: list[torch.Tensor], own: torch.Tensor) -> None:
        call("all_gather", heard, heard[:real], own)
        for each in heard[real:]:
            each.copy_(heard[real - 1])

    def broadcast(tensor: torch.Tensor, source: int) -> None:
        call("broadcast", [tensor], tensor, source)

    with mock.patch.multiple(dist, all_reduce=all_reduce, all_gather=all_gather, broadcast=broadcast, get_world_size=lambda *_: world_size):
        yield counts


def start(folder: str, world_size: int, tensors: int = 3, steps: int = 4) -> muster.Run:
    """The restore and the steps in which replicas are first compared. Each rank has its own generator and initial weights."""
    rank = dist.get_rank()
    agent = mock.MagicMock(folder=folder, checks={"replicas": "50", "gradients": "true"}, save_every=0)
    agent.over.return_value = agent.halts.return_value = False
    form = {"rank": rank, "localRank": rank, "worldSize": world_size, "generation": 1, "startStep": 0, "hostOf": [0] * world_size}
    run = muster.Run(form, agent, mock.MagicMock(spent_ns=0))
    model = torch.nn.ParameterList(torch.nn.Parameter(torch.full((4,), 1.0 + rank)) for _ in range(tensors))
    optimizer = torch.optim.Adam(model.parameters())
    run.restore(model=model, optimizer=optimizer, noise=torch.Generator().manual_seed(rank))
    for _ in run.steps(steps):
        optimizer.zero_grad()
        sum(each.square().sum() for each in model).backward()
        optimizer.step()
    run.leaves()
    return run


def test_a_start_exchanges_the_same_at_64_and_1024_ranks(tmp_path: Path) -> None:
    def work(_: int) -> None:
        with counted(64) as few:
            start(str(tmp_path), 64)
        with counted(1024) as many:
            run = start(str(tmp_path), 1024)
        assert few == many and not many["all_gather"], (few, many)
        assert run._replicas._verdicts.findings.peers.groupings == [(0,) * 1024]
        assert run.own._wanted["noise"].differs

    assert ranks(PROCESSES, work) == [0] * PROCESSES


def test_ranks_find_their_node_on_a_host_with_two_agents(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        os.environ["MUSTER_WORKER"] = f"n{rank % 2}/{rank}"
        assert start(str(tmp_path), 3, steps=0).own._neighbors == ([1] if rank == 1 else [0, 2])

    assert ranks(3, work) == [0] * 3


def test_one_long_value_does_not_pad_the_others() -> None:
    def work(rank: int) -> None:
        values = [1, b"\xff" * spread.PADDED_BYTES_MAX, None]
        with counted(3) as counts:
            assert spread.gather(values[rank]) == values
        assert counts["bytes"] < 1.01 * spread.PADDED_BYTES_MAX
        assert spread.gather("lone" if rank == 1 else None) == [None, "lone", None]
        assert reductions.differ([1, rank, None, "a" if rank else None]) == [False, True, False, False]

    assert ranks(3, work) == [0] * 3


def test_shards_are_gathered_again_only_if_their_numbers_can_have_changed() -> None:
    def work(rank: int) -> None:
        shards, size = replicas.Numbering(), 1 + rank % 2
        assert shards.update({"w": torch.zeros(size)}) == [0, 1, 0, 1]
        with counted(4) as counts:
            assert shards.update({"w": torch.ones(size)}) == [0, 1, 0, 1]
        assert counts == {"all_reduce": 1, "bytes": 16}
        assert shards.update({"w": torch.ones(size) * (rank in (0, 3))}) == [0, 1, 2, 3]
        assert shards.update({"w": torch.ones(size)}) == [0, 1, 0, 1]
        assert shards.update({"w": torch.ones(3)}) == [0, 0, 0, 0]

    assert ranks(4, work) == [0] * 4


def test_many_replicated_shards_are_learned_without_reports_and_compared_by_one_sum() -> None:
    def work(rank: int) -> None:
        replica_verdicts.SHARDS_MAX = digest_exchange.SLOTS_MAX = 1
        name, peers = Name("w"), Peers(4)

        def learns(digest: int) -> bool:
            return replica_verdicts.learn_shards(peers, {name: Entry(f"shard {rank % 2}", digest, 1, 4, False, False)})

        def agree(digest: int) -> bool:
            participant, pace = digest_exchange.Participant(peers, rank), digest_exchange.Pace(frozenset(), 1, 1)
            assert participant.slots == 0
            return digest_exchange.Exchange(participant, {Piece(name): digest}, pace, torch.device("cpu")).result()[1]

        assert not learns(rank)
        assert learns(rank % 2) and peers.groupings == [(0, 1, 0, 1)]
        assert agree(rank % 2)
        assert not any(agree(9 if rank == wrong else rank % 2) for wrong in range(4))
        assert not agree([1, 2, 2, 1][rank])

    assert ranks(4, work) == [0] * 4


def measure(rank: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        start(folder, PROCESSES)  # for the imports
        for world_size in (64, 1024):
            began = time.process_time()
            with counted(world_size) as counts:
                start(folder, world_size, 291)
            seconds = time.process_time() - began
            tracemalloc.start()
            with counted(world_size):
                start(folder, world_size, 291)
            peak = tracemalloc.get_traced_memory()[1]
            tracemalloc.stop()
            if rank == 1:
                print(f"{world_size} ranks: {seconds:.2f} s, {peak / 1e6:.1f} MB, {dict(counts)}", flush=True)


if __name__ == "__main__":
    ranks(PROCESSES, measure)
