"""`run.batch()` returns less than the largest micro-batch where memory runs out, or where that is faster."""

from __future__ import annotations

import math
import os
import tempfile
import types
import unittest
from pathlib import Path
from unittest import mock

import torch
from muster._data import out_of_memory
from muster._data.layout import Batch
from muster._data.micro_batch import AUTO, MicroBatch, TooLargeError
from processes import ranks

FULL = RuntimeError("CUDA out of memory. Tried to allocate 2.00 GiB")


class Run:
    """The part of a `Run` that the package needs."""

    def __init__(self, rank: int = 0, world_size: int = 1, layers: tuple[torch.nn.Module, ...] = ()) -> None:
        self.rank, self.world_size, self.device = rank, world_size, torch.device("cpu")
        self.begun = False
        self.state = types.SimpleNamespace(layers=lambda: layers)
        self.told: list[str] = []

    def tuned(self, text: str) -> None:
        self.told.append(text)

    def arrived(self) -> None:
        pass


class MicroBatchTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.agent = types.SimpleNamespace(folder=folder.name)
        self.kills = 3
        for patch in (
            mock.patch.dict(os.environ, {"MUSTER_BATCH": "96:8,12,16"}),
            mock.patch("muster._data.out_of_memory.kills", lambda: self.kills),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def joined(self, run: Run, former: MicroBatch | None = None) -> MicroBatch:
        micro = MicroBatch(run, self.agent.folder, former)
        micro.joined()
        return micro

    def stepped(self, run: Run, micro: MicroBatch, steps: int, asks: bool = True) -> list[int]:
        """Returns the micro-batch size of each step; 12 is the fastest."""
        sizes = []
        for _ in range(steps):
            micro.begins()
            run.begun = True
            sizes.append(micro.batch().micro if asks else 0)
            micro.after({8: 0.05, 12: 0.04, 16: 0.06, 0: 0.06}[sizes[-1]])
        return sizes

    def test_the_largest_by_default(self) -> None:
        run = Run()
        micro = self.joined(run)
        self.assertEqual(Batch(96, 16, 6), micro.batch())
        self.assertEqual({16}, set(self.stepped(run, micro, 200)))
        self.assertEqual([], run.told)

    @mock.patch.dict(os.environ, {AUTO: "1"})
    def test_the_fastest_of_a_run_that_tunes_itself_and_of_the_next_group(self) -> None:
        run = Run()
        micro = self.joined(run)
        self.assertEqual(12, self.stepped(run, micro, 200)[-1])
        self.assertFalse(micro.tries)
        self.assertEqual(
            [
                (
                    "switching to micro-batch size 12 with 8 gradient accumulation steps:"
                    " a step takes 40 ms instead of 60 ms with size 16 (50 ms with size 8)"
                )
            ],
            run.told,
        )
        following = Run()
        self.assertEqual({12}, set(self.stepped(following, self.joined(following, micro), 200)))
        self.assertEqual([], following.told)

    @mock.patch.dict(os.environ, {AUTO: "1"})
    def test_a_script_that_asks_once_keeps_what_it_was_told_and_hears_why(self) -> None:
        run = Run()
        micro = self.joined(run)
        micro.batch()
        self.stepped(run, micro, 200, asks=False)
        self.assertEqual(16, micro.batch().micro)
        self.assertEqual(1, len(run.told))
        self.assertIn("the script calls run.batch() only before its loop", run.told[0])

    @mock.patch.dict(os.environ, {AUTO: "1"})
    def test_a_script_that_never_asks_hears_nothing(self) -> None:
        run = Run()
        self.stepped(run, self.joined(run), 200, asks=False)
        self.assertEqual([], run.told)

    @mock.patch.dict(os.environ, {AUTO: "1"})
    def test_a_model_with_batch_norm_keeps_the_largest(self) -> None:
        run = Run(layers=(torch.nn.Linear(1, 1), torch.nn.BatchNorm1d(1)))
        self.assertEqual({16}, set(self.stepped(run, self.joined(run), 200)))
        self.assertIn("BatchNorm", run.told[0])

    def test_the_next_group_takes_a_smaller_one_where_memory_ran_out(self) -> None:
        run = Run()
        micro = self.joined(run)
        self.assertFalse(micro.shrinks(FULL), "nothing was computed yet")
        self.stepped(run, micro, 2)
        self.assertFalse(micro.shrinks(RuntimeError("shapes do not match")))
        self.assertTrue(micro.shrinks(FULL))
        micro.leaves()
        following = Run()
        smaller = self.joined(following, micro)
        self.assertEqual(Batch(96, 12, 8), smaller.batch())
        self.assertEqual(
            ["out of memory with micro-batch size 16: continuing with 12 (CUDA out of memory. Tried to allocate 2.00 GiB)"],
            following.told,
        )
        self.stepped(following, smaller, 1)
        self.assertTrue(smaller.shrinks(MemoryError()))
        last = Run()
        smallest = self.joined(last, smaller)
        self.stepped(last, smallest, 1)
        with self.assertRaisesRegex(TooLargeError, "out of memory with micro-batch size 8.*list smaller sizes"):
            smallest.shrinks(FULL)

    def test_the_successor_of_one_that_the_kernel_killed_takes_a_smaller_one(self) -> None:
        self.joined(Run()).batch()
        self.kills += 1
        run = Run()
        self.assertEqual(12, self.joined(run).batch().micro)
        self.assertIn("OOM killer killed a rank", run.told[0])

    def test_one_that_left_or_was_killed_otherwise_says_nothing_of_memory(self) -> None:
        micro = self.joined(Run())
        micro.batch()
        micro.leaves()
        self.kills += 1
        self.assertEqual(16, self.joined(Run()).batch().micro)  # then the rank is killed, but not by the OOM killer
        run = Run()
        self.assertEqual(16, self.joined(run).batch().micro)
        self.assertEqual([], run.told)

    def test_ranks_agree_on_what_one_of_them_knows(self) -> None:
        def work(rank: int) -> None:
            former = None
            if rank == 1:
                former = MicroBatch(Run(rank, 2), self.agent.folder, None)
                former.crowded, former._why = 16.0, "full"
            run = Run(rank, 2)
            assert self.joined(run, former).batch() == Batch(96, 12, 4)
            assert len(run.told) == rank, run.told

        self.assertEqual([0, 0], ranks(2, work))


class MemoryTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def file(self, name: str, text: str) -> Path:
        file = self.folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")
        return file

    def test_what_says_that_memory_is_short(self) -> None:
        kinds = [MemoryError(), torch.cuda.OutOfMemoryError("CUDA out of memory."), FULL]
        allocator = "[enforce fail at alloc_cpu.cpp:75] err == 0. DefaultCPUAllocator: can't allocate memory"
        for error in (*kinds, RuntimeError(allocator)):
            self.assertTrue(out_of_memory.is_short(error), error)
        for error in (ValueError("out of memory"), RuntimeError("Connection closed by peer")):
            self.assertFalse(out_of_memory.is_short(error), error)

    def test_an_allocation_that_fails_on_this_machine(self) -> None:
        with self.assertRaises(RuntimeError) as failed:
            torch.empty(1 << 60, dtype=torch.uint8)
        self.assertTrue(out_of_memory.is_short(failed.exception), failed.exception)

    def test_the_kernel_counts_for_each_group_of_processes(self) -> None:
        machine = self.file("vmstat", "nr_free_pages 7\noom_kill 9\n")
        first = self.file("first", "4:memory:/job/7\n0::/\n")
        second = self.file("second", "0::/user.slice\n")
        self.assertEqual(9, out_of_memory.kills(self.folder, first, machine))
        self.file("memory/job/7/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n")
        self.file("user.slice/memory.events", "low 0\noom 4\noom_kill 3\noom_group_kill 0\n")
        self.assertEqual(2, out_of_memory.kills(self.folder, first, machine))
        self.assertEqual(3, out_of_memory.kills(self.folder, second, machine))
        self.assertEqual(0, out_of_memory.kills(self.folder, self.folder / "none", self.folder / "none"))

    def test_marks_that_nobody_can_read_say_nothing(self) -> None:
        self.file("computes-1", "half")
        self.assertEqual(math.inf, out_of_memory.KillMarkers(str(self.folder)).killed())
        self.assertEqual([], list(self.folder.iterdir()))


if __name__ == "__main__":
    unittest.main()
