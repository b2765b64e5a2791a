"""Keeps a rank off its GPU while the agent checks the node's GPUs; see the Java class `GpuTiming`."""

from __future__ import annotations

import os

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from types import ModuleType


def gate(cuda: ModuleType) -> None:
    """cuda: `torch.cuda`, which calls `_await_check` when it starts CUDA, before there is a context"""
    if "MUSTER_SOCKET" in os.environ and hasattr(cuda, "_lazy_call"):
        cuda._lazy_call(_await_check)


def _await_check() -> None:
    """The lock lasts as long as the process, so that no later check begins."""
    import fcntl

    try:
        fcntl.lockf(os.open(os.environ["MUSTER_SOCKET"] + ".gpus", os.O_RDWR | os.O_CREAT, 0o600), fcntl.LOCK_SH)
    except (OSError, KeyError):
        pass  # the agent cannot take this lock either, and then checks nothing
