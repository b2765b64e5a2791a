"""Signs that a rank is at work although its training thread stands still: what its threads and child processes use."""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Iterable
from typing import NamedTuple

BUSY_SHARE = 0.1  # of a core; polling takes less. As in the Java class UnreportedWork.
BUSY_BYTES_PER_SECOND = 100_000
IO_FIELDS = ("rchar:", "wchar:", "read_bytes:")
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")

AUTOGRAD_THREAD = "pt_autograd"

# Within these a rank waits for a compiler, for another process that holds a lock while it compiles or downloads, or for a person.
EXCUSES = (
    *("/convert_frame.py", "/_inductor/async_compile.py", "/_inductor/compile_worker/", "/_inductor/select_algorithm.py"),
    *("/triton/compiler/", "/cpp_extension.py", "/filelock/", "/bdb.py", "/pydevd"),
)

# Within these a rank waits for what other threads or child processes compute.
DELEGATES = ("/torch/utils/data/", "/queue.py", "/concurrent/futures/", "/subprocess.py", "/multiprocessing/", "/multiprocess/")


class Usage(NamedTuple):
    """So far: seconds on a CPU, and bytes read and written."""

    seconds: float
    bytes: int


class Meter:
    """Compares each reading with the one before.

    has_run: whether any CPU time was used between the last two"""

    def __init__(self) -> None:
        self._last: tuple[Usage, int] | None = None
        self.has_run = False

    def is_busy(self, usage: Usage, now_ns: int) -> bool:
        last, self._last = self._last, (usage, now_ns)
        if last is None:
            return False
        self.has_run = usage.seconds > last[0].seconds
        seconds = (now_ns - last[1]) / 1e9
        return usage.seconds - last[0].seconds > BUSY_SHARE * seconds or usage.bytes - last[0].bytes > BUSY_BYTES_PER_SECOND * seconds


def of_threads(native_ids: Iterable[int]) -> Usage:
    """Returns the usage of these threads of this process. A thread that has ended is left out."""
    seconds, moved = 0.0, 0
    for each in native_ids:
        with contextlib.suppress(OSError):
            seconds += time.clock_gettime(~each << 3 | 6)  # the kernel's CPU clock of a thread
            moved += _moved_bytes(f"/proc/self/task/{each}")
    return Usage(seconds, moved)


def of_delegates(waiting: int) -> Usage:
    """Returns the usage of the script's other Python threads and of all descendant processes, such as a compiler's pool.

    waiting: the native id of the thread that waits for them"""
    others = {each.native_id for each in threading.enumerate() if each.native_id and not each.name.startswith("muster-")}
    threads = of_threads(others - {waiting, threading.get_native_id()})
    children: dict[int, list[tuple[int, int]]] = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{name}/stat", "rb") as file:
            fields = file.read().rpartition(b") ")[2].split()
            children.setdefault(int(fields[1]), []).append((int(name), sum(map(int, fields[11:15]))))
    below = children.pop(os.getpid(), [])
    for pid, _ in below:
        below.extend(children.pop(pid, ()))
    times = os.times()
    seconds = times.children_user + times.children_system + sum(ticks for _, ticks in below) / TICKS_PER_SECOND
    return Usage(threads.seconds + seconds, threads.bytes + sum(_moved_bytes(f"/proc/{pid}") for pid, _ in below))


def _moved_bytes(task: str) -> int:
    try:
        with open(f"{task}/io") as file:
            return sum(int(line.split()[1]) for line in file if line.startswith(IO_FIELDS))
    except OSError:
        return 0


def autograd_threads() -> list[int]:
    """The native ids of the threads, one for each GPU, on which PyTorch runs the backward pass."""
    found = []
    for each in os.listdir("/proc/self/task"):
        with contextlib.suppress(OSError), open(f"/proc/self/task/{each}/comm", errors="replace") as file:
            if file.read().startswith(AUTOGRAD_THREAD):
                found.append(int(each))
    return found
