"""What a thread is at."""
import random
import sys
import threading
import time
import types
import unittest
from pathlib import Path
from unittest import mock

import torch

import muster
from muster._agent.page import Phase
from muster._agent.sampling import look_seconds
from muster._agent.watch import Activity, PhaseWatch, activity_in


class ActivityTest(unittest.TestCase):
    def of(self, work):
        """What a thread is at when `work` calls the function that it is given."""
        seen = []
        thread = threading.Thread(target=work, args=(lambda: seen.append(activity_in(sys._getframe())),))
        thread.start()
        thread.join()
        return seen[0]

    def test_own_code_is_the_forward_pass(self):
        self.assertEqual(Activity.FORWARD, self.of(lambda look: look()))

    def test_what_a_loader_calls_is_data(self):
        class Data(torch.utils.data.Dataset):
            def __init__(self, look):
                self.look = look

            def __len__(self):
                return 1

            def __getitem__(self, index):
                self.look()
                return index

        self.assertEqual(
            Activity.DATA, self.of(lambda look: list(torch.utils.data.DataLoader(Data(look))))
        )

    def test_hooks_of_gradients_are_the_backward_pass(self):
        def work(look):
            value = torch.ones(1, requires_grad=True)
            value.register_hook(lambda gradient: look())
            (value * 2).backward()

        self.assertEqual(Activity.BACKWARD, self.of(work))

    def test_a_closure_of_an_optimizer_is_the_update(self):
        def work(look):
            weight = torch.nn.Parameter(torch.ones(1))
            torch.optim.SGD([weight], lr=0.1).step(lambda: look() or 0)

        self.assertEqual(Activity.UPDATE, self.of(work))


class MovesTest(unittest.TestCase):
    """A thread that runs code makes progress; one that is stuck does not."""

    def looks(self, work):
        progress = []
        page = types.SimpleNamespace(
            step=lambda: 7,
            in_tail=False,
            progressed=lambda: progress.append(1),
            seen=lambda phase: False,
        )
        over = threading.Event()
        thread = threading.Thread(target=work, args=(over,))
        thread.start()
        watch = PhaseWatch(page, thread.ident, thread.native_id)
        watch.look()
        progress.clear()
        for _ in range(50):
            time.sleep(0.001)
            watch.look()
        over.set()
        thread.join()
        return len(progress)

    def test_one_that_is_stuck_makes_none(self):
        self.assertLessEqual(self.looks(threading.Event.wait), 2)  # on its way into the call

    def test_one_that_evaluates_makes_some(self):
        def evaluate(over):
            model = torch.nn.Sequential(torch.nn.Linear(8, 8), torch.nn.ReLU(), torch.nn.Dropout())
            while not over.is_set():
                model(torch.ones(2, 8))

        self.assertGreater(self.looks(evaluate), 5)


class PhaseTest(unittest.TestCase):
    def phase_in(self, file, source="found.append(work.wait())"):
        phases = []
        page = types.SimpleNamespace(step=lambda: 7, in_tail=False, progressed=int, seen=phases.append)
        watch = PhaseWatch(page, threading.get_ident(), threading.get_native_id())
        found = []
        exec(compile(source, file, "exec"), {"found": found, "work": types.SimpleNamespace(wait=sys._getframe, run=sys._getframe)})
        frame = found[0]
        with mock.patch("sys._current_frames", lambda: {threading.get_ident(): frame}):
            watch.look()
        return phases[0]

    def test_a_rank_in_one_of_musters_own_collectives_is_not_taken_for_the_one_that_hangs(self):
        files = [str(path) for path in Path(muster.__file__).parent.rglob("*.py") if b" work.wait(" in path.read_bytes()]
        self.assertTrue(files)
        self.assertEqual([], [file for file in files if self.phase_in(file) != Phase.WAITING])
        self.assertEqual(Phase.COMPUTING, self.phase_in("train.py", "found.append(work.run())"))

    def test_a_script_that_waits_for_its_asynchronous_collective_is_not_either(self):
        self.assertEqual(Phase.WAITING, self.phase_in("train.py"))
        self.assertEqual(Phase.WAITING, self.phase_in("train.py", "for each in [work]: found.append(each.wait(0))"))

    def test_a_script_that_is_past_its_wait_computes(self):
        self.assertEqual(Phase.COMPUTING, self.phase_in("train.py", "work.wait()\nfound.append(work.run())"))
        self.assertEqual(Phase.COMPUTING, self.phase_in("train.py", "wait = 0; found.append(work.run(wait))"))


class PaceTest(unittest.TestCase):
    def looks_in_a_minute(self, file, hang_seconds):
        page = types.SimpleNamespace(step=lambda: 7, in_tail=False, progressed=int, seen=lambda phase: True, spent=lambda *_: None)
        look, pauses = compile("watch.look()", file, "eval"), [0.1]
        page.step_ns = lambda: 10**9
        with mock.patch("time.monotonic_ns", lambda: int(sum(pauses) * 1e9)):
            watch = PhaseWatch(page, threading.get_ident(), threading.get_native_id(), hang_seconds)
            while sum(pauses) < 60:
                pauses.append(eval(look, {"watch": watch}))
        return len(pauses)

    def test_a_rank_that_computes_is_looked_at_seldom(self):
        self.assertLess(self.looks_in_a_minute("train.py", 60), 165)

    def test_a_rank_that_waits_for_a_straggler_is_looked_at_often(self):
        self.assertGreater(self.looks_in_a_minute("/torch/distributed/c10d.py", 60), 560)  # 460 in the first half

    def test_so_is_one_with_a_short_hang_timeout(self):
        self.assertGreater(self.looks_in_a_minute("train.py", 2), 880)

    def test_in_between_the_looks_are_just_enough_that_no_healthy_rank_seems_slow(self):
        """The master compares ten seconds, and names a rank that works 1.5 times as long as another twice in a row."""
        draws = random.Random(0)
        for share, most in ((0.2, 43), (0.3, 73), (0.4, 113)):
            looks = round(10 / look_seconds(share))
            works = [[sum(draws.random() > share for _ in range(looks)) for _ in range(2)] for _ in range(2000)]
            slow = [one > 1.5 * other for one, other in works]
            self.assertLessEqual(looks, most)
            self.assertLess(sum(slow), 5)
            self.assertNotIn((True, True), zip(slow, slow[1:]))


if __name__ == "__main__":
    unittest.main()
