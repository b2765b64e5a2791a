"""Finds a prelude that waits in a fake group for something that the ranks did long ago."""

from __future__ import annotations

import os
import threading
import time
import traceback
from collections.abc import Callable

from .._agent.stacks import WatchedThread
from .._objects.ownership import PACKAGE, STANDARD_LIBRARY
from .callers import RELAYS

LOOK_SECONDS = 0.5
IDLE_SECONDS = 5.0
BUSY_SHARE = 0.05  # of a core
FRAMES_SHOWN = 4


class BlockedWatch:
    """Watches the thread that makes it, until `end`.

    seconds: how long the ranks took for the prelude
    give_up: called with a reason, on another thread
    """

    def __init__(self, seconds: float, give_up: Callable[[str], object]) -> None:
        self._due, self._give_up = time.monotonic() + seconds, give_up
        self._ended = threading.Event()
        threading.Thread(target=self._watch, args=(WatchedThread.current(),), daemon=True, name="muster-blocked").start()

    def end(self) -> None:
        self._ended.set()

    def _watch(self, thread: WatchedThread) -> None:
        since, spent = time.monotonic(), time.process_time()
        while not self._ended.wait(LOOK_SECONDS):
            now, stack = time.monotonic(), _stack_of(thread)
            if now < self._due or time.process_time() - spent > BUSY_SHARE * IDLE_SECONDS or not _waits(thread, stack):
                since, spent = now, time.process_time()
            elif now - since > IDLE_SECONDS:
                places = [f"{each.name} ({os.path.basename(each.filename)}:{each.lineno})" for each in stack[::-1][:FRAMES_SHOWN]]
                self._give_up(f"a new process waits alone in {', called by '.join(places)}")
                return


def _stack_of(thread: WatchedThread) -> list[traceback.FrameSummary]:
    stack = traceback.StackSummary.extract(((each, each.f_lineno) for each in thread.frames()), lookup_lines=False)
    return [each for each in reversed(stack) if not each.filename.startswith(RELAYS)]


def _waits(thread: WatchedThread, stack: list[traceback.FrameSummary]) -> bool:
    """Whether the thread waits, and not for a disk, a download, a child process, a lock or another new process."""
    own = [each.filename for each in stack if "-packages/" in each.filename or not each.filename.startswith(STANDARD_LIBRARY)]
    is_expected = any(part in each.filename for each in stack for part in ("/filelock/", "/subprocess.py", "/multiprocess", "/ssl.py"))
    return thread.status().sleeps and not is_expected and bool(own) and not own[-1].startswith(PACKAGE) and not thread.waits_for_child()
