"""The threads that call CUDA for snapshots.

Such a thread waits for its GPU, for the agent, or for ranks that have already begun the same snapshot, and never for a later call
of a training thread. So a join cannot deadlock, and needs no limit. The hang detection takes a wait in this file for a save.
"""

from __future__ import annotations

import threading

_threads: list[threading.Thread] = []


def start(thread: threading.Thread) -> None:
    thread.start()
    _threads[:] = [*(each for each in _threads if each.is_alive()), thread]


def join() -> None:
    while _threads:
        _threads.pop().join()
