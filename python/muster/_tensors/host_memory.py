"""How much memory this process may still take. The Java class HostMemory finds the same figure for the agent."""

from __future__ import annotations

import contextlib
import shutil
import time
from collections.abc import Callable
from pathlib import Path

# The mount, limit, usage and reclaimable cache of cgroup v2 and v1, by the controllers that /proc/self/cgroup names.
CGROUP_FILES = {
    "": ("sys/fs/cgroup", "memory.max", "memory.current", "inactive_file"),
    "memory": ("sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"),
}
LOADER_BYTES_MIN, LOADER_BYTES_MAX = 512 << 20, 16 << 30  # as in the Java class LoaderRoom
SMALL_FILES_BYTES = 64 << 10
ROOM_SECONDS, ROOM_POLL_SECONDS = 30, 0.1


def await_room(folder: str | Path, gives_up: Callable[[], bool]) -> None:
    """Waits for a while if shared memory has no room for the small files without which a group cannot resume."""
    deadline = time.monotonic() + ROOM_SECONDS
    while not _has_room(folder) and time.monotonic() < deadline and not gives_up():
        time.sleep(ROOM_POLL_SECONDS)


def _has_room(folder: str | Path) -> bool:
    try:
        usage = shutil.disk_usage(folder)
    except FileNotFoundError:  # the agent recreates a deleted folder
        return False
    return usage.free >= SMALL_FILES_BYTES or not usage.total  # a tmpfs without a limit reports no size


def leaves_room_for_loaders(folder: str | Path, size: int) -> bool:
    """Whether a file of this size in shared memory leaves the room that the script's loader workers may need there."""
    usage = shutil.disk_usage(folder)
    return size + min(max(usage.total // 8, LOADER_BYTES_MIN), LOADER_BYTES_MAX) <= usage.free


def available_bytes(root: Path = Path("/")) -> int | None:
    """The memory that is available on the host and below the limits of this process's control groups; None if nothing can be read."""
    rooms, groups = [], []
    with contextlib.suppress(OSError, ValueError):
        rooms.append(_field(root / "proc/meminfo", "MemAvailable:") << 10)
    with contextlib.suppress(OSError):
        groups = [line.split(":", 2) for line in (root / "proc/self/cgroup").read_text(encoding="utf-8").splitlines()]
    for _, controllers, path in groups:
        if controllers not in CGROUP_FILES:
            continue
        mount, limit, usage, cache = CGROUP_FILES[controllers]
        for level in (Path(path), *Path(path).parents):
            folder = Path(f"{root / mount}{level}")
            with contextlib.suppress(OSError, ValueError):  # not mounted here, or "max"
                room = int((folder / limit).read_bytes()) - int((folder / usage).read_bytes())
                rooms.append(room + _field(folder / "memory.stat", cache))
    return min(rooms, default=None)


def _field(file: Path, name: str) -> int:
    fields = dict(line.split()[:2] for line in file.read_text(encoding="ascii").splitlines())
    return int(fields.get(name, ""))
