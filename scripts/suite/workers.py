"""The processes that run jobs: a shell for a command, and a JVM that stays for further classes of its module."""

from __future__ import annotations

import contextlib
import itertools
import os
import select
import shutil
import signal
import subprocess
import time
from pathlib import Path

from .cgroups import Cgroup
from .parts import NEWEST, Job
from .results import Result

JOB_SECONDS_MAX = 45 * 60  # ends a job that hangs, and leaves room for slow and busy cores
LOCKED_WEIGHT = 4  # a master that waits seconds for a core is declared dead

_numbers = itertools.count()


def kind(job: Job) -> tuple[str, bool, bool] | None:
    """Jobs of one kind can run in the same JVM."""
    return (job.methods[0].module, job.is_real_run, job.part == NEWEST) if job.methods else None


class Worker:
    """Runs one job at a time. The output goes to `log`, or to the terminal if `log` is None."""

    def __init__(self, job: Job, command: list[str], folder: Path, environment: dict[str, str], log: Path | None) -> None:
        self.kind, self._log = kind(job), log
        self._cgroup = Cgroup(f"muster-suite-{os.getpid()}-{next(_numbers)}")
        requests, self._requests = os.pipe()
        self._answers, answers = os.pipe()
        pipes = (requests, answers) if job.methods else ()
        # A shell that runs in the background ignores SIGINT, and tests send it.
        words = [*self._cgroup.prefix(), "env", "--default-signal=INT,QUIT", *command, *(f"/dev/fd/{pipe}" for pipe in pipes)]
        with open(log, "ab") if log else contextlib.nullcontext() as output:
            self._process = subprocess.Popen(
                words,
                cwd=folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                pass_fds=pipes,
                start_new_session=True,
            )
        os.close(requests)
        os.close(answers)
        self._cpu_before = 0.0

    def begin(self, job: Job, reports: Path) -> None:
        shutil.rmtree(reports, ignore_errors=True)
        reports.mkdir(parents=True)
        self.job, self.reports, self.result, self._began = job, reports, Result(), time.monotonic()
        self._cgroup.weigh(LOCKED_WEIGHT if job.locks else 1)
        if job.methods:
            with contextlib.suppress(BrokenPipeError):  # `has_ended` reports the exit
                ids = [each for method in job.methods for each in method.ids_in(job.part)]
                os.write(self._requests, ("\t".join([str(reports), *ids]) + "\n").encode())

    def measure(self) -> float:
        """Returns the CPU seconds since the last call, or 0 where they cannot be counted."""
        before, self._cpu_before = self._cpu_before, self._cgroup.cpu_seconds()
        self.result.cpu_seconds += self._cpu_before - before
        self.result.seconds = time.monotonic() - self._began
        return self._cpu_before - before

    def has_ended(self) -> bool:
        """Whether the job has ended. If so, `result` is complete, and the job's output is in `reports`."""
        answered = bool(self.job.methods and select.select([self._answers], [], [], 0)[0] and os.read(self._answers, 1))
        code = self._process.poll()
        if not answered and code is None and self.result.seconds < JOB_SECONDS_MAX:
            return False
        self.result.add_reports(self.reports)
        self.result.cpu_seconds = self.result.cpu_seconds or sum(cpu for _, cpu in self.result.classes.values())
        if not answered and (code != 0 or self.job.methods):
            self.result.errors.append(f"its process has exited with {code}" if code is not None else f"no end in {JOB_SECONDS_MAX} s")
        elif self.job.methods and not (self.result.passed or self.result.problems):
            self.result.errors.append("no test has run")
        if self._log:
            shutil.copyfile(self._log, self.reports / "output.log")
            os.truncate(self._log, 0)
        return True

    def close(self, patience_seconds: float = 10) -> None:
        """A JVM gets time for its shutdown hooks, which delete temporary files."""
        os.close(self._requests)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(patience_seconds)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self._cgroup.close()
        os.close(self._answers)
        if self._log:
            self._log.unlink()
