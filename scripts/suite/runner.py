"""Runs jobs side by side, as `schedule` decides."""

from __future__ import annotations

import itertools
import os
import time
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path

from . import schedule
from .parts import Job
from .results import Result
from .workers import Worker, kind

TICK_SECONDS = 0.2
IDLE_TICKS = 10  # over which the idle time is measured
LOG_LINES = 200

Start = Callable[[Job], tuple[list[str], Path, dict[str, str]]]


class _Cores:
    """The load of the cores that this process may use."""

    def __init__(self) -> None:
        self._names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        self.count = len(self._names)
        self._samples: deque[tuple[int, int]] = deque([self._sample()], maxlen=IDLE_TICKS + 1)

    def _sample(self) -> tuple[int, int]:
        lines = (line.split() for line in Path("/proc/stat").read_text().splitlines())
        ticks = [[int(word) for word in words[1:8]] for words in lines if words[0] in self._names]
        return sum(core[3] + core[4] for core in ticks), sum(map(sum, ticks))

    def tick(self) -> float:
        """Returns the CPU seconds of all processes since the last call."""
        self._samples.append(self._sample())
        (idle_before, all_before), (idle, everything) = self._samples[-2], self._samples[-1]
        return (everything - all_before - idle + idle_before) / os.sysconf("SC_CLK_TCK")

    def idle(self) -> float:
        (idle_before, all_before), (idle, everything) = self._samples[0], self._samples[-1]
        return (idle - idle_before) / max(1, everything - all_before) if len(self._samples) > IDLE_TICKS else 0

    def forget(self) -> None:
        self._samples = deque([self._samples[-1]], maxlen=IDLE_TICKS + 1)


class Runner:
    """start: returns the command, folder and environment of a job's process; folder: gets the reports and the output of each job"""

    def __init__(self, start: Start, folder: Path, ended: Callable[[Job, Result], None], to_terminal: bool = False) -> None:
        self._start, self._folder, self._ended, self._to_terminal = start, folder, ended, to_terminal
        self._pending: list[Job] = []
        self._running: list[Worker] = []
        self._idle: list[Worker] = []
        self._cores = _Cores()
        self._logs = (folder / f"worker-{number}.log" for number in itertools.count())

    def run(self, jobs: Sequence[Job]) -> None:
        """Runs all of them, whether or not some fail."""
        self._pending = list(jobs)
        self._folder.mkdir(parents=True, exist_ok=True)
        last = time.monotonic()
        try:
            while self._pending or self._running:
                while job := schedule.next_job(self._pending, [each.job for each in self._running], self._cores.count, self._cores.idle()):
                    self._begin(job)
                time.sleep(TICK_SECONDS)
                before, last = last, time.monotonic()
                self._account(last - before)
                for worker in [each for each in self._running if each.has_ended()]:
                    self._end(worker, len(jobs))
        finally:
            for worker in self._running:
                worker.close(patience_seconds=0)
            for worker in self._idle:
                worker.close()

    def _begin(self, job: Job) -> None:
        self._pending.remove(job)
        worker = next((each for each in self._idle if each.kind == kind(job)), None)
        if worker:
            self._idle.remove(worker)
        else:
            worker = Worker(job, *self._start(job), None if self._to_terminal else next(self._logs))
        self._running.append(worker)
        worker.begin(job, self._folder / job.key)
        self._cores.forget()

    def _account(self, seconds: float) -> None:
        everything = self._cores.tick()
        used = {worker: worker.measure() for worker in self._running}
        for worker, cpu_seconds in used.items():
            worker.result.share += seconds * (cpu_seconds / sum(used.values()) if any(used.values()) else 1 / len(used))
            if worker.job.is_isolated:  # Slurm and Kubernetes move processes into control groups of their own
                worker.result.cpu_seconds += everything - cpu_seconds

    def _end(self, worker: Worker, jobs: int) -> None:
        job, result = worker.job, worker.result
        self._running.remove(worker)
        self._ended(job, result)
        count = f"{jobs - len(self._pending) - len(self._running)}/{jobs}"
        print(
            f"[{count}] {'RED' if result.problems else 'ok'} {job.key}: {result.seconds:.0f} s, {result.cpu_seconds:.0f} CPU s", flush=True
        )
        log = worker.reports / "output.log"
        if result.problems and log.exists():
            print(
                *log.read_text(errors="replace").splitlines()[-LOG_LINES:],
                *result.problems,
                f"The whole output is in {log}",
                sep="\n",
                flush=True,
            )
        if result.problems or not job.methods:  # a failed test may have left processes and threads
            worker.close()
        else:
            self._idle.append(worker)
        wanted = set(map(kind, self._pending))
        for unused in [each for each in self._idle if each.kind not in wanted]:
            self._idle.remove(unused)
            unused.close()
