"""Ranks unpickle only what was signed with the key of their run."""

from __future__ import annotations

import os
import tempfile
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
from muster._groups import replicas, signing, spread
from muster._tensors.skeleton import pack, unpack
from processes import ranks


def exchange(keys: list[str], receive: Callable[[int], Any], check: Callable[[Callable[[], Any]], None]) -> list[int]:
    """Runs `receive` in two ranks with these keys; rank 1 does so through `check`."""

    def work(rank: int) -> None:
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(keys[rank] * 32)
            file.flush()
            os.environ["MUSTER_KEY_FILE"] = file.name
            if rank == 1:
                check(lambda: receive(rank))
            else:
                with mock.patch.object(spread, "_object", return_value={}):
                    receive(rank)
        torch.distributed.barrier()

    return ranks(2, work)


def gathered(_: int) -> Any:
    return spread.gather({"rate": 0.5})[0]


def broadcast(_: int) -> Any:
    return spread.spread({"rate": 0.5}, {}, 0)[0]


def from_replica(rank: int) -> Any:
    if rank == 0:
        return replicas._send(pack({"rate": 0.5}), 1)
    return unpack(replicas._receive(0))


class SigningTest(unittest.TestCase):
    def setUp(self) -> None:
        signing.key.cache_clear()  # the ranks are forks of this process

    def test_given_the_same_key_when_objects_are_sent_then_they_arrive(self) -> None:
        def arrives(receive: Callable[[], Any]) -> None:
            self.assertEqual({"rate": 0.5}, receive())

        for way in (gathered, broadcast, from_replica):
            with self.subTest(way.__name__):
                self.assertEqual([0, 0], exchange(["aa", "aa"], way, arrives))

    def test_given_another_key_when_objects_are_sent_then_nothing_is_unpickled(self) -> None:
        def is_refused(receive: Callable[[], Any]) -> None:
            with mock.patch("pickle.loads") as loads, self.assertRaisesRegex(RuntimeError, "not signed with the key"):
                receive()
            loads.assert_not_called()

        for way in (gathered, broadcast, from_replica):
            with self.subTest(way.__name__):
                self.assertEqual([0, 0], exchange(["bb", "aa"], way, is_refused))
