"""`WatchedThread` tells where another thread is and what the kernel knows of it, and the package samples stacks in no other way."""

from __future__ import annotations

import gc
import queue
import threading
import weakref
from pathlib import Path

from muster._agent import stacks
from muster._agent.stacks import WatchedThread

PACKAGE = Path(stacks.__file__).parents[1]


class Activation:
    pass


def test_a_sample_shows_a_waiting_thread_and_keeps_none_of_its_variables_alive() -> None:
    begun: queue.SimpleQueue[tuple[WatchedThread, weakref.ref[Activation]]] = queue.SimpleQueue()
    ends = threading.Event()

    def forward() -> None:
        activation = Activation()
        begun.put((WatchedThread.current(), weakref.ref(activation)))
        ends.wait()

    thread = threading.Thread(target=forward, daemon=True)
    thread.start()
    watched, activation = begun.get()
    gc.disable()
    try:
        while not (watched.status().sleeps and watched.sample().own.f_code.co_name == "wait"):
            pass
        held = watched.sample()
        assert stacks.is_within(held.acting, (__file__,))
        assert watched.switches() > 0
        assert not watched.waits_for_child()
        ends.set()
        thread.join()
        assert activation() is None
    finally:
        gc.enable()
    assert watched.sample() == (None, None)


def test_only_one_module_reads_the_frames_of_other_threads() -> None:
    readers = [file for file in PACKAGE.rglob("*.py") if "sys._current_frames" in file.read_text(encoding="utf-8")]
    assert readers == [Path(stacks.__file__)]
