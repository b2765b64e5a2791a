"""Processes for which there was not enough memory: by what PyTorch says, or since the kernel has killed them."""

from __future__ import annotations

import contextlib
import math
import os
from pathlib import Path

import torch

KINDS = (
    MemoryError,
    getattr(torch, "OutOfMemoryError", MemoryError),  # from PyTorch 2.5 on
    getattr(torch.cuda, "OutOfMemoryError", MemoryError),
)

# For which it has no class.
SIGNS = ("out of memory", "can't allocate memory", "not enough memory", "cublas_status_alloc_failed")

GROUPS = Path("/sys/fs/cgroup")
OWN_GROUPS = Path("/proc/self/cgroup")
MACHINE = Path("/proc/vmstat")


def is_short(error: BaseException) -> bool:
    """Whether it says that there was not enough memory."""
    said = isinstance(error, RuntimeError) and any(sign in str(error).lower() for sign in SIGNS)
    return said or isinstance(error, KINDS)


def kills(groups: Path = GROUPS, own: Path = OWN_GROUPS, machine: Path = MACHINE) -> int:
    """Processes that the kernel has killed for want of memory: of this one's control group, or where none counts them,
    of the machine."""
    files = []
    with contextlib.suppress(OSError):
        for line in own.read_text(encoding="utf-8").splitlines():
            _, controllers, group = line.split(":", 2)
            if "memory" in controllers.split(","):  # version 1
                files.append(groups / "memory" / group.lstrip("/") / "memory.oom_control")
            elif not controllers:
                files.append(groups / group.lstrip("/") / "memory.events")
    for file in (*files, machine):
        with contextlib.suppress(OSError):
            for line in file.read_text(encoding="utf-8").splitlines():
                name, _, count = line.partition(" ")
                if name == "oom_kill":
                    return int(count)
    return 0


class KillMarkers:
    """One file for each process of a host that is in a group, with the number of samples that it computes at once.
    A process that is killed leaves its file behind."""

    def __init__(self, folder: str) -> None:
        self._folder = Path(folder)
        self._own = self._folder / f"computes-{os.getpid()}"

    def make(self, size: int) -> None:
        with contextlib.suppress(OSError):  # a full memory is found out otherwise
            self._own.write_text(f"{size} {kills()}", encoding="utf-8")

    def remove(self) -> None:
        _remove(self._own)

    def killed(self) -> float:
        """The smallest size at which a process was killed for want of memory, told once; infinite: none was. Called
        between two groups, when all marks are of the dead."""
        sizes = [math.inf]
        now = kills()
        for file in self._folder.glob("computes-*"):
            with contextlib.suppress(OSError, ValueError):
                size, before = map(int, file.read_text(encoding="utf-8").split())
                if now > before:
                    sizes.append(size)
            _remove(file)
        return min(sizes)


def _remove(file: Path) -> None:
    with contextlib.suppress(FileNotFoundError):
        file.unlink()
