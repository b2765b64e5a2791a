"""Slow is not dead: what counts as the progress of a rank whose training thread stays at one place."""

from __future__ import annotations

import _thread
import concurrent.futures
import ctypes
import hashlib
import queue
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from muster._agent import page as pages
from muster._agent import watch
from muster._agent.page import Phase
from muster._tensors import captures

pytestmark = pytest.mark.slow

LOOKS_MAX = 1200
LOOKS_OF_A_HANG = 24  # several measurements
PAUSE_SECONDS = 0.05
PR_SET_NAME = 15
SAVER, BACKWARD, C10D = "/muster/_snapshots/saver.py", "/torch/autograd/graph.py", "/torch/distributed/distributed_c10d.py"


class Rank:
    """A thread in a step, and its watch. `over` is a lock that is released at the end of the test."""

    def __init__(self) -> None:
        self.over = threading.Lock()
        self.over.acquire()
        self.in_tail, self.count, self.phase, self.bytes, self.leaves = False, 0, Phase.COMPUTING, 0, False

    def step(self) -> int:
        return 0

    def progressed(self) -> None:
        self.count += 1

    def seen(self, phase: Phase) -> bool:
        self.phase = phase
        return False

    def agent_bytes(self) -> int:
        return self.bytes

    def sleeps(self) -> None:
        with self.over:
            pass

    def computes(self) -> None:
        """In calls that release the interpreter, so that it is always seen at the same place."""
        while self.over.locked():
            hashlib.pbkdf2_hmac("sha256", b"", b"", 200_000)

    def runs(self, source: str, file: str = "train.py", **names: Any) -> None:
        thread = threading.Thread(target=exec, args=(compile(source, file, "exec"), {"rank": self, **names}), daemon=True)
        thread.start()
        self.watch = watch.PhaseWatch(self, thread.ident, thread.native_id, 1, lambda: self.leaves)

    def look(self) -> int:
        time.sleep(PAUSE_SECONDS)
        self.watch.look()
        return self.count

    def keeps_progressing(self, between: Callable[[], object] = int) -> bool:
        """More often than on its way to its place."""
        return any((between(), self.look())[1] > 6 for _ in range(LOOKS_MAX))

    def stalls(self) -> bool:
        counts = [self.look() for _ in range(LOOKS_OF_A_HANG)]
        while counts[-1] != counts[-LOOKS_OF_A_HANG] and len(counts) < 6 * LOOKS_OF_A_HANG:
            counts.append(self.look())
        return counts[-1] == counts[-LOOKS_OF_A_HANG]


@pytest.fixture
def rank(monkeypatch: pytest.MonkeyPatch) -> Iterator[Rank]:
    """Only measured work counts: the time for other excuses is over."""
    monkeypatch.setattr(watch, "MOVES_SECONDS", 0)
    made = Rank()
    yield made
    made.over.release()


def on_autograd_thread(work: Callable[[], None]) -> None:
    def named() -> None:
        ctypes.CDLL(None).prctl(PR_SET_NAME, b"pt_autograd_0")
        work()

    _thread.start_new_thread(named, ())


def test_a_long_call_that_computes_is_progress_without_a_limit(rank: Rank) -> None:
    rank.runs("rank.computes()")
    assert rank.keeps_progressing()


def test_so_is_a_backward_pass_on_autograds_thread(rank: Rank) -> None:
    on_autograd_thread(rank.computes)
    rank.runs("with rank.over: pass", BACKWARD)
    assert rank.keeps_progressing()


def test_a_rank_that_is_stuck_on_autograds_thread_does_not_seem_to_wait_for_others(rank: Rank) -> None:
    on_autograd_thread(rank.sleeps)
    rank.runs("with rank.over: pass", BACKWARD)
    assert rank.stalls()
    assert rank.phase == Phase.COMPUTING


def test_a_wait_for_a_thread_pool_that_computes_is_progress(rank: Rank) -> None:
    rank.runs("pool.submit(rank.computes).result()", pool=concurrent.futures.ThreadPoolExecutor(1))
    assert rank.keeps_progressing()


def test_so_is_joining_a_thread_that_computes(rank: Rank) -> None:
    rank.runs("thread.start(); thread.join()", thread=threading.Thread(target=rank.computes, daemon=True))
    assert rank.keeps_progressing()


def test_so_is_a_wait_for_the_child_of_a_compilers_worker(rank: Rank) -> None:
    burns = "import select, sys\nwhile not select.select([sys.stdin], [], [], 0)[0]: pass"
    with subprocess.Popen(["sh", "-c", '"$0" -c "$1"; true', sys.executable, burns], stdin=subprocess.PIPE):
        rank.runs("future.result()", future=concurrent.futures.Future())
        assert rank.keeps_progressing()


def test_a_wait_for_workers_that_do_nothing_is_none(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "MOVES_SECONDS", 1800)
    rank.runs("batches.get()", batches=queue.Queue())
    assert rank.stalls()


def test_a_wait_for_a_compilers_lock_is_excused(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "MOVES_SECONDS", 1800)
    rank.runs("rank.sleeps()", "/torch/_inductor/async_compile.py")
    assert rank.keeps_progressing()


def test_a_busy_thread_does_not_excuse_a_rank_that_is_not_waiting_for_it(rank: Rank) -> None:
    threading.Thread(target=rank.computes, daemon=True).start()
    rank.runs("rank.sleeps()")
    assert rank.stalls()


def test_a_wait_for_the_agent_is_progress_while_bytes_move(rank: Rank) -> None:
    rank.runs("rank.sleeps()", SAVER)
    assert rank.keeps_progressing(lambda: setattr(rank, "bytes", rank.bytes + 1))
    assert rank.stalls()


def test_so_is_the_wait_of_a_graph_capture_for_a_snapshot(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    graph = SimpleNamespace(capture_begin=int, capture_end=int)
    monkeypatch.setattr(captures, "kinds", lambda: [graph])
    monkeypatch.setattr(captures, "_is_watching", False)
    captures.start(threading.Thread(target=rank.sleeps, daemon=True))
    rank.runs("graph.capture_begin(); graph.capture_end()", graph=graph)
    assert rank.stalls()
    assert rank.phase == Phase.WAITING
    assert rank.keeps_progressing(lambda: setattr(rank, "bytes", rank.bytes + 1))


def test_a_collective_that_spins_is_no_progress(rank: Rank) -> None:
    rank.runs("while rank.over.locked(): spin('sha256', b'', b'', 200_000)", C10D, spin=hashlib.pbkdf2_hmac)
    assert rank.stalls()
    assert rank.phase == Phase.WAITING


@pytest.mark.parametrize("in_tail", [False, True])
def test_nor_is_a_spinning_wait_for_the_gpu(rank: Rank, monkeypatch: pytest.MonkeyPatch, in_tail: bool) -> None:
    gpu = SimpleNamespace(is_busy=True)
    monkeypatch.setattr(watch, "uses_gpu", lambda: True)
    monkeypatch.setattr(watch, "gpu_is_busy", lambda: gpu.is_busy)
    rank.in_tail = in_tail
    rank.runs("rank.computes()")
    assert rank.stalls()
    assert rank.phase == Phase.COMPUTING
    gpu.is_busy = False
    assert rank.keeps_progressing()


@pytest.mark.skipif(sys.version_info < (3, 11), reason="earlier interpreters are seen at every instruction")
def test_nor_is_a_loop_that_only_waits_for_a_flag(rank: Rank) -> None:
    flag = SimpleNamespace(is_set=False)
    rank.runs("while not flag.is_set: pass", flag=flag)
    try:
        assert rank.stalls()
    finally:
        flag.is_set = True


def test_a_series_of_slow_transfers_is_excused(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "MOVES_SECONDS", 1800)
    rank.runs("while rank.over.locked(): work.wait(0.1)", C10D, work=SimpleNamespace(wait=time.sleep))
    assert rank.keeps_progressing()


def test_a_wait_that_polls_neither_progresses_nor_seems_to_compute(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "MOVES_SECONDS", 1800)
    rank.runs("with rank.over: pass", "/muster/_groups/connecting.py")
    assert rank.stalls()
    before, elsewhere = rank.count, dict.fromkeys(sys._current_frames(), sys._getframe())
    with monkeypatch.context() as patch:
        patch.setattr(sys, "_current_frames", lambda: elsewhere)
        assert (rank.look(), rank.phase) == (before, Phase.WAITING)
    assert rank.look() == before


def test_a_rank_that_works_for_ever_does_not_hold_up_the_next_group_for_ever(rank: Rank, monkeypatch: pytest.MonkeyPatch) -> None:
    rank.leaves = True
    rank.runs("rank.computes()")
    assert rank.stalls()
    monkeypatch.setattr(watch, "MOVES_SECONDS", 1800)
    assert rank.keeps_progressing()


def test_a_rank_that_waits_for_the_restore_of_another_shows_that(tmp_path: Path) -> None:
    file = tmp_path / "page"
    file.write_bytes(struct.pack("<qi", pages.MAGIC, pages.VERSION).ljust(pages.SIZE, b"\0"))
    page = pages.ControlPage(file)

    def shown(seen: Phase) -> Phase:
        assert not page.seen(seen)
        return Phase(struct.unpack_from("<i", file.read_bytes(), 152)[0])

    page.phase(Phase.JOINING)
    assert shown(Phase.COMPUTING) == Phase.JOINING
    page.phase(Phase.RESTORING)
    assert [shown(Phase.WAITING), shown(Phase.COMPUTING)] == [Phase.JOINING, Phase.RESTORING]
