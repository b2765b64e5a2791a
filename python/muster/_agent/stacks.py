"""The one place that samples the stack and the scheduler's state of another thread. The watches that use it only judge the samples."""

from __future__ import annotations

import os
import sys
import threading
import weakref
from collections.abc import Iterator
from itertools import accumulate, chain, repeat, starmap, takewhile
from operator import attrgetter, methodcaller
from types import CodeType, FrameType
from typing import NamedTuple

STAT_BYTES = 400
BACKWARD = "/torch/autograd/"


class Frame(NamedTuple):
    """A copy of a frame without its variables."""

    f_code: CodeType
    f_lasti: int
    f_lineno: int
    f_back: Frame | None


class Sample(NamedTuple):
    """The innermost frames; None if the thread has ended.

    own: the frame of the watched thread
    acting: the same frame, or the frame of the thread that runs Python code of the watched thread's backward pass
    """

    own: Frame | None
    acting: Frame | None


class Status(NamedTuple):
    """What the kernel reports about a thread.

    ticks: the thread's CPU time so far"""

    sleeps: bool
    waits_for_disk: bool
    ticks: int


class WatchedThread:
    """A thread of this process. The methods that ask the kernel may raise OSError once the thread has ended."""

    def __init__(self, thread_id: int, native_id: int) -> None:
        self.thread_id, self.native_id = thread_id, native_id
        self._task = f"/proc/self/task/{native_id}"
        self._stat: int | None = None

    @classmethod
    def current(cls) -> WatchedThread:
        return cls(threading.get_ident(), threading.get_native_id())

    def sample(self) -> Sample:
        own = _copy_of_stack(self.thread_id)
        helper = self._helper() if own and BACKWARD in own.f_code.co_filename else None
        return Sample(own, (helper and _copy_of_stack(helper)) or own)

    def _helper(self) -> int | None:
        """Returns the thread that runs Python code of the backward pass."""
        others = set(chain.from_iterable(_all_frames())) - {self.thread_id, threading.main_thread().ident}
        return next((each for each in others if _is_of_native_thread(_copy_of_stack(each))), None)

    def frames(self) -> list[FrameType]:
        """Returns the live frames, the innermost first, beginning with the backward pass. The thread must be stalled."""
        own, acting = self.sample()
        threads = [self.thread_id] if acting is own else [self._helper(), self.thread_id]
        return [frame for each in threads for frame in _stack(each)]

    def status(self) -> Status:
        """The file stays open, since each system call releases the GIL."""
        if self._stat is None:
            self._stat = os.open(f"{self._task}/stat", os.O_RDONLY)
            weakref.finalize(self, os.close, self._stat).atexit = False  # type: ignore[misc]
        fields = os.pread(self._stat, STAT_BYTES, 0).rpartition(b") ")[2].split()
        return Status(fields[0] == b"S", fields[0] == b"D", int(fields[11]) + int(fields[12]))

    def switches(self) -> int:
        """How often the thread has left a CPU, which also counts wakes that are too short for a tick."""
        with open(f"{self._task}/status", encoding="utf-8", errors="replace") as file:
            return sum(int(line.split()[-1]) for line in file if "ctxt_switches:" in line)

    def waits_for_child(self) -> bool:
        """Whether the thread sleeps until a child process ends, as in `os.system`."""
        try:
            with open(f"{self._task}/wchan") as file:
                return file.read() in ("do_wait", "kernel_wait4")
        except OSError:
            return False


def _all_frames() -> Iterator[dict[int, FrameType]]:
    return starmap(sys._current_frames, [()])


def _stack(thread_id: int | None) -> Iterator[FrameType]:
    innermost = map(methodcaller("get", thread_id), _all_frames())
    return takewhile(bool, accumulate(chain(innermost, repeat("f_back")), getattr))


def _copy_of_stack(thread_id: int) -> Frame | None:
    """A frame that is held while its function returns keeps its tensors alive. Autograd then copies a gradient that it would have
    taken over, and Colossal-AI has freed that gradient's memory. These iterators run no byte code, so the thread cannot move."""
    frame = None
    for place in reversed(list(map(attrgetter("f_code", "f_lasti", "f_lineno"), _stack(thread_id)))):
        frame = Frame(place[0], place[1], place[2], frame)
    return frame


def _is_of_native_thread(frame: Frame | None) -> bool:
    while frame and frame.f_back:
        frame = frame.f_back
    return frame is not None and not frame.f_code.co_filename.endswith("/threading.py")


def is_within(frame: Frame | None, places: tuple[str, ...]) -> bool:
    """Whether this frame or one of its callers is in a file with such a part in its path."""
    while frame and not any(part in frame.f_code.co_filename for part in places):
        frame = frame.f_back
    return frame is not None
