"""The end of a group, told by the agent."""

from __future__ import annotations

import gc
import os
import signal
import unittest
from unittest import mock

import torch
import torch.distributed as dist
from muster._groups.groups import ProcessGroup
from muster.elastic import Worker
from processes import await_state, ranks
from torch.nn.parallel import DistributedDataParallel

PATIENCE_SECONDS = 60


class EndedTest(unittest.TestCase):
    def started(self, generation: int, left: bool) -> int:
        """Threads, once the group of generation 3 has ended."""
        worker = Worker.__new__(Worker)
        worker._group = ProcessGroup({"generation": generation}, "gloo")
        if left:
            worker._group.leave()
        with mock.patch("threading.Thread") as thread:
            worker._ended(3)
        return thread.return_value.start.call_count

    def test_whoever_waits_in_it_is_cut_off(self) -> None:
        self.assertEqual(1, self.started(3, left=False))

    def test_a_later_one_goes_on(self) -> None:
        self.assertEqual(0, self.started(4, left=False))

    def test_no_thread_starts_where_nobody_is(self) -> None:
        """The process may be ending: Python of some versions crashes on that."""
        self.assertEqual(0, self.started(3, left=True))


class LeaveTest(unittest.TestCase):
    def test_work_that_is_under_way_may_need_the_interpreter_to_end(self) -> None:
        """PyTorch waits for it, and holds the interpreter where the last to own the group is DDP."""
        collects, tells = os.pipe()

        def work(rank: int) -> None:
            parallel = DistributedDataParallel(torch.nn.Linear(2, 2))
            if rank == 1:
                await_state(int(os.read(collects, 100)), "SZX")
                os._exit(0)  # only now the other's work fails
            parallel.itself = parallel  # as its hooks do
            dist.all_reduce(torch.ones(4), async_op=True)
            del parallel
            gc.callbacks.append(lambda _, about: about["generation"] == 2 and os.write(tells, b"%d" % os.getpid()))
            signal.alarm(PATIENCE_SECONDS)  # ends the process even if a thread holds the GIL
            group = ProcessGroup({"generation": 1, "worldSize": 2}, "gloo")
            with mock.patch.object(group, "cut"):
                group.leave()
            assert not dist.is_initialized()

        self.assertEqual([0, 0], ranks(2, work))


class FirstGroupTest(unittest.TestCase):
    def test_who_leaves_a_group_does_not_look_for_garbage_among_what_was_there_before_the_first(self) -> None:
        def work(_: int) -> None:
            worker = Worker.__new__(Worker)
            worker._sharded = False
            before = len(gc.get_objects())
            worker._rehearse()
            assert len(gc.get_objects()) < before / 10, before

        self.assertEqual([0], ranks(1, work))


if __name__ == "__main__":
    unittest.main()
