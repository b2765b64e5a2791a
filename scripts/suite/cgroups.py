"""A control group for the processes of one job.

It counts their CPU time, also that of orphans. It also gives jobs equal shares of the cores, however many processes each has.
Without it, another job's ranks would starve a warm spare, which yields to all processes of its group.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
USUAL_SHARES = 1024
KILL_SECONDS = 10


def _own(controller: str) -> Path:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controller in controllers.split(","):
            return (ROOT / controller / path.lstrip("/")).resolve()
    raise FileNotFoundError(f"no cgroup v1 controller {controller}")


class Cgroup:
    """Needs root and cgroup v1, as the tests of memory limits do. Elsewhere it does nothing."""

    def __init__(self, name: str) -> None:
        self._folders: list[Path] = []
        with contextlib.suppress(OSError):
            folders = [_own(controller) / name for controller in ("cpu", "cpuacct")]
            for folder in folders:
                folder.mkdir(exist_ok=True)
            self._folders = folders

    def prefix(self) -> list[str]:
        """The words before a command that is to run in this group."""
        return [word for folder in self._folders for word in ("sh", "-c", 'echo $$ >"$0" && exec "$@"', str(folder / "cgroup.procs"))]

    def weigh(self, times: int) -> None:
        if self._folders:
            (self._folders[0] / "cpu.shares").write_text(str(USUAL_SHARES * times))

    def cpu_seconds(self) -> float:
        return int((self._folders[1] / "cpuacct.usage").read_text()) / 1e9 if self._folders else 0

    def close(self) -> None:
        """Kills the processes that are left."""
        deadline = time.monotonic() + KILL_SECONDS
        for top in dict.fromkeys(self._folders):
            while top.exists() and time.monotonic() < deadline:
                for folder, _, _ in os.walk(top, topdown=False):
                    with contextlib.suppress(OSError):  # a process has ended meanwhile, or has not yet
                        for pid in Path(folder, "cgroup.procs").read_text().split():
                            os.kill(int(pid), signal.SIGKILL)
                        os.rmdir(folder)
                time.sleep(0.01)
        self._folders = []
