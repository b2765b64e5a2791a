"""Decides which job starts next. It reads no clock and no file.

Many real runs wait for leases and timeouts, so a fixed number of jobs leaves cores idle. One job runs for each core, and further
ones start while the cores have time left.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from .parts import Job

IDLE_MIN = 0.1  # the share of the cores' time above which another job starts
JOBS_PER_CORE_MAX = 3


def order(jobs: Sequence[Job], parts: Sequence[str], seconds: Mapping[str, float]) -> list[Job]:
    """Isolated jobs come first, while no other has to end for them. Those that take turns at a lock follow, and then the parts.

    Within a part the longest job starts first, by its last time or else by the number of its methods, so that the jobs end together.
    """

    def place(job: Job) -> tuple[bool, bool, int, float]:
        guess = len(job.methods) * (60 if job.is_real_run else 1) if job.methods else 60
        return not job.is_isolated, not job.locks, parts.index(job.part), -seconds.get(job.key, guess)

    return sorted(jobs, key=place)


def next_job(pending: Sequence[Job], running: Sequence[Job], cores: int, idle: float) -> Job | None:
    """The job to start now, if any.

    idle: the share of the cores' time that was unused lately; 0 while the last job's start is too recent to tell
    """
    if any(job.is_isolated for job in running):
        return None
    if len(running) >= cores * JOBS_PER_CORE_MAX or (len(running) >= cores and idle <= IDLE_MIN):
        return None
    held = frozenset().union(*(job.locks for job in running))
    for job in pending:
        if job.is_isolated:
            return None if running else job
        if not job.locks & held:
            return job
    return None
