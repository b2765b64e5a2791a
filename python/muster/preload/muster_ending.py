"""What happens between the last line of a script and the end of its interpreter."""

from __future__ import annotations

import atexit
import gc
import os
import time

PATIENCE_SECONDS = 0.5
LOOK_SECONDS = 0.001
CALM_LOOKS = 2


def begin() -> None:
    """To be called before the script runs, so that what it registers itself comes first."""
    atexit.register(gc.unfreeze)  # the last collection must see the parent's objects, or nanobind reports them as leaked
    atexit.register(let_threads_finish, PATIENCE_SECONDS)


def let_threads_finish(seconds: float) -> None:
    """Waits until no other thread computes, at most for so long.

    gloo's threads let go of the tensors of the last collective a moment after it has returned. A thread that
    does so while Python ends is thrown out of C++ code, and the process of a script that has done all its work
    ends with SIGABRT. To sleep is to let them have the interpreter.
    """
    end = time.monotonic() + seconds
    calm = 0
    while calm < CALM_LOOKS and time.monotonic() < end:
        try:
            calm = 0 if _others_run() else calm + 1
        except OSError:
            return  # without /proc there is nothing to go by
        if calm < CALM_LOOKS:
            time.sleep(LOOK_SECONDS)


def _others_run() -> bool:
    own = str(os.getpid())  # the main thread, which is here
    for thread in os.listdir("/proc/self/task"):
        if thread != own and _state(thread) == "R":
            return True
    return False


def _state(thread: str) -> str:
    try:
        with open(f"/proc/self/task/{thread}/stat", encoding="utf-8", errors="replace") as file:
            return file.read().rpartition(")")[2].split()[0]
    except OSError:
        return ""  # it has ended since
