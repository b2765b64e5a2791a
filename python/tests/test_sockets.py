"""Which sockets are cut when a group ends."""

from __future__ import annotations

import datetime
import os
import socket
import struct
import threading
import unittest
from typing import TYPE_CHECKING, Any
from unittest import mock

import torch.distributed as dist
from muster._groups.sockets import Sockets, peer

if TYPE_CHECKING:
    from collections.abc import Callable

LONG = datetime.timedelta(minutes=10)


def connected(host: str = "127.0.0.1") -> list[socket.socket]:
    """A client and what serves it."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server((host, 0), family=family) as server:
        client = socket.create_connection(server.getsockname()[:2])
        return [client, server.accept()[0]]


def answers(client: socket.socket, server: socket.socket) -> bool:
    """Whether bytes go both ways."""
    client.sendall(b"?")
    server.sendall(server.recv(1))
    return client.recv(1) == b"?"


class Outcome(threading.Thread):
    """Runs a call that waits for other ranks in a thread, and keeps its result or error."""

    def __init__(self, work: Callable[[], Any]) -> None:
        super().__init__(daemon=True)
        self._work = work
        self.result: Any = None
        self.start()

    def run(self) -> None:
        try:
            self.result = self._work()
        except RuntimeError as error:
            self.result = error


def group(store: dist.Store, rank: int) -> dist.ProcessGroupGloo:
    return dist.ProcessGroupGloo(store, rank, 2, LONG)


class Dying(dist.Store):
    """The store of a rank that is lost once it has told its address."""

    def __init__(self, real: dist.Store) -> None:
        super().__init__()
        self._real = real

    def set(self, key: str, value: Any) -> None:
        self._real.set(key, value)

    def get(self, key: str) -> Any:
        self._require_early(key)
        return self._real.get(key)

    def wait(self, keys: list[str], *limit: Any) -> None:
        self._require_early(keys[0])
        self._real.wait(keys, *limit)

    @staticmethod
    def _require_early(key: str) -> None:
        if "rank_" not in key:  # PyTorch 1 asks for names of hosts first
            raise RuntimeError("this rank is lost")


class SocketsTest(unittest.TestCase):
    def test_who_waits_in_a_group_returns(self) -> None:
        store = dist.HashStore()
        other = Outcome(lambda: group(store, 1))
        own = group(store, 0)
        other.join()
        waits = Outcome(lambda: own.barrier().wait())
        Sockets().cut()
        waits.join()
        self.assertIsInstance(waits.result, RuntimeError)

    def test_who_waits_in_the_store_of_the_ranks_returns(self) -> None:
        server = dist.TCPStore("127.0.0.1", 0, None, True, LONG, False)
        client = dist.TCPStore("127.0.0.1", server.port, None, False, LONG, False)
        waits = Outcome(lambda: client.get("a key that a lost rank would have set"))
        sockets = Sockets()
        sockets.store = ("127.0.0.1", server.port)
        sockets.cut()
        waits.join()
        self.assertIsInstance(waits.result, RuntimeError)

    def test_who_makes_a_group_with_a_lost_rank_returns(self) -> None:
        for _ in range(6):  # who connects to whom is chance
            self.make_with_a_lost_rank()

    def make_with_a_lost_rank(self) -> None:
        store = dist.HashStore()
        lost = Dying(store)
        other = Outcome(lambda: group(lost, 1))
        makes = Outcome(lambda: group(store, 0))
        other.join()
        sockets = Sockets()
        while makes.is_alive():
            sockets.cut()
            sockets.answer(2)
            makes.join(0.05)
        if not isinstance(makes.result, RuntimeError):
            with self.assertRaises(RuntimeError):
                makes.result.barrier().wait()

    def test_sockets_of_the_script_stay(self) -> None:
        plain, limited, library = connected(), connected(), connected()
        limited[0].settimeout(5)
        seconds = struct.pack("ll", 5, 0)
        for way in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            library[0].setsockopt(socket.SOL_SOCKET, way, seconds)
        library[0].set_inheritable(True)
        polled = connected()
        polled[1].setblocking(False)
        polled[1].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        polled[1].set_inheritable(True)
        six = connected("::1") if socket.has_ipv6 and os.path.exists("/proc/net/if_inet6") else connected()
        server = socket.create_server(("127.0.0.1", 0))
        sockets = Sockets()
        sockets.store = ("127.0.0.1", 1)
        sockets.cut()
        sockets.answer(2)
        polled[1].setblocking(True)
        for pair in (plain, limited, library, polled, six, list(socket.socketpair())):
            self.assertTrue(answers(*pair))
        server.settimeout(0)
        with self.assertRaises(BlockingIOError):
            server.accept()  # no client has connected
        with socket.create_connection(server.getsockname()) as late:
            self.assertEqual(server.getsockname(), peer(late))

    def test_a_file_that_is_opened_under_the_number_of_a_socket_is_passed_over(self) -> None:
        """Else the one thread that cuts would end, and its rank wait until it is killed."""
        pair = connected()
        with open(os.devnull) as file:

            def duplicate(number: int) -> int:
                """Another thread was quicker, once."""
                os_dup.side_effect = plain
                return plain(file.fileno())

            plain = os.dup
            with mock.patch("os.dup", side_effect=duplicate) as os_dup:
                Sockets().cut()
            self.assertGreater(os_dup.call_count, 1)
        self.assertTrue(answers(*pair))

    def test_a_default_time_limit_of_the_script_changes_no_socket(self) -> None:
        client, _ = connected()
        socket.setdefaulttimeout(5)
        try:
            Sockets().cut()
        finally:
            socket.setdefaulttimeout(None)
        self.assertTrue(os.get_blocking(client.fileno()))


if __name__ == "__main__":
    unittest.main()
