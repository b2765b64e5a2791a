"""A thread that does not return from a group that has ended."""

from __future__ import annotations

import os
import signal
import threading
import time
import unittest
from typing import TYPE_CHECKING, Any
from unittest import mock

import torch
import torch.distributed as dist
from muster._groups import hang_detection
from muster._groups.groups import ProcessGroup
from muster._groups.hang_detection import StuckWatch
from muster.preload import muster_ending
from processes import await_state, ranks

if TYPE_CHECKING:
    from collections.abc import Callable

PATIENCE_SECONDS = 60
WAITS = "def work(lock):\n    lock.acquire()\n"
COMPUTES = "def work(lock):\n    while not lock.acquire(False):\n        pass\n"


class StuckTest(unittest.TestCase):
    def seen(self, source: str, file: str, looks: int) -> bool:
        """A thread in code of this file."""
        names: dict = {}
        exec(compile(source, file, "exec"), names)  # noqa: S102 - it is told by its file
        lock = threading.Lock()
        lock.acquire()
        thread = threading.Thread(target=names["work"], args=(lock,), daemon=True)
        thread.start()
        assert thread.ident and thread.native_id
        watch = StuckWatch(thread.ident, thread.native_id)
        with mock.patch.object(hang_detection, "PATIENCE_SECONDS", 0.2):
            found = any(watch.look() or time.sleep(0.01) for _ in range(looks))
        lock.release()
        thread.join()
        return found

    def test_who_waits_in_a_call_of_pytorch_is_found(self) -> None:
        self.assertTrue(self.seen(WAITS, "/torch/distributed/some.py", 6000))

    def test_who_waits_in_the_script_is_not(self) -> None:
        self.assertFalse(self.seen(WAITS, "/home/user/train.py", 60))

    def test_who_computes_is_not(self) -> None:
        self.assertFalse(self.seen(COMPUTES, "/torch/autograd/some.py", 60))

    def test_who_sends_to_a_rank_that_dies_never_returns(self) -> None:
        """The receiver dies before the message has gone out, so cutting the sockets does not help."""
        self.lose_receiver(lambda message: dist.irecv(message, 0), lambda message, _: dist.send(message, 1))

    def test_nor_does_one_that_leaves_before_it_has_sent(self) -> None:
        def begin(message: torch.Tensor) -> Any:
            return dist.broadcast(message, 0, async_op=True)

        def leave(message: torch.Tensor, group: ProcessGroup) -> None:
            begin(message)
            muster_ending.let_threads_finish(PATIENCE_SECONDS)  # one that has not begun to send would be cut in time
            group.leave()

        self.lose_receiver(begin, leave)

    def lose_receiver(self, receive: Callable[..., Any], send: Callable[..., Any]) -> None:
        told, tells = os.pipe()

        def work(rank: int) -> None:
            signal.alarm(PATIENCE_SECONDS)
            message = torch.empty(16 << 20)  # to fill it takes threads that a forked process lacks
            if rank == 1:
                dist.barrier()
                receive(message)
                muster_ending.let_threads_finish(PATIENCE_SECONDS)  # until they wait for it
                os.write(tells, b"%d" % os.getpid())
                os.kill(os.getpid(), signal.SIGSTOP)
            dist.barrier()
            other = int(os.read(told, 100))
            await_state(other, "T")
            watch = StuckWatch(threading.get_ident(), threading.get_native_id())
            group = ProcessGroup({"generation": 1, "worldSize": 2}, "gloo")

            def end() -> None:
                await_state(os.getpid(), "S")
                os.kill(other, signal.SIGKILL)
                group.keep_cut(watch.look)
                os._exit(0 if group.was_left() else 3)

            threading.Thread(target=end, daemon=True).start()
            send(message, group)
            threading.Event().wait()

        self.assertEqual([3, -signal.SIGKILL], ranks(2, work))


if __name__ == "__main__":
    unittest.main()
