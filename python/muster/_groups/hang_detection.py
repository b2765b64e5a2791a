"""Whether a thread will never return from a group whose connections have ended."""

from __future__ import annotations

import time

import torch

from .._agent.stacks import Frame, WatchedThread
from .._agent.watch import WAITS

LEAVES = "/muster/_groups/groups.py"  # leaving a group waits for its threads
PATIENCE_SECONDS = 5.0
ABORTS = "/muster/_agent/nccl.py"
GPU_PATIENCE_SECONDS = 20.0  # aborting many communicators takes seconds


class StuckWatch:
    """When a connection ends, gloo wakes the threads that wait for it, except a thread that has just begun to send. That
    thread waits for the group's timeout, half an hour, and no call of PyTorch ends the wait.

    A thread counts as stuck once it has slept for some seconds at one place within PyTorch, or while leaving the group.
    """

    def __init__(self, thread_id: int, native_id: int) -> None:
        self._thread = WatchedThread(thread_id, native_id)
        self._place: tuple[object, ...] | None = None
        self._since = time.monotonic()

    def look(self, progress: int = 0) -> bool:
        """Called again and again by another thread.

        progress: changes while others work for the thread, as autograd's threads do"""
        frame, status = self._thread.sample().own, self._thread.status()
        place = (frame, status.ticks, progress)
        waits = frame is not None and any(part in frame.f_code.co_filename for part in (*WAITS, LEAVES))
        if not (waits and status.sleeps) or place != self._place:
            self._place, self._since = place, time.monotonic()
        return time.monotonic() - self._since > PATIENCE_SECONDS


class GpuStuckWatch:
    """As `StuckWatch`, for NCCL: an abort that does not return, a communicator that is being set up where `connecting` does not
    reach, or a kernel that never ends. CUDA and NCCL spin while they wait, so only the thread's place counts."""

    def __init__(self, thread_id: int, native_id: int, device: torch.device) -> None:
        self._thread = WatchedThread(thread_id, native_id)
        self._device = device
        self._place: tuple[object, ...] | None = None
        self._since = time.monotonic()

    def look(self, progress: int = 0) -> bool:
        """Called again and again by another thread.

        progress: changes while others work for the thread, as autograd's threads do"""
        frame = self._thread.sample().own
        place = (frame, progress)
        if place != self._place:
            self._place, self._since = place, time.monotonic()
        return time.monotonic() - self._since > GPU_PATIENCE_SECONDS and (_in_group(frame) or self.gpu_is_busy())

    def gpu_is_busy(self) -> bool:
        """A GPU that has failed counts as busy."""
        try:
            return not torch.cuda.default_stream(self._device).query()
        except RuntimeError:
            return True


def _in_group(frame: Frame | None) -> bool:
    while frame and frame.f_code.co_filename.endswith("/threading.py"):
        frame = frame.f_back
    return frame is not None and any(part in frame.f_code.co_filename for part in (*WAITS, LEAVES, ABORTS, "/torch/cuda/"))
