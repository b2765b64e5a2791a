"""python -m suite JDK CACHE WORD…: the words are those of `.ci/run`, which has installed the system's packages."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from fnmatch import fnmatchcase
from pathlib import Path

from . import changes, parts, results, schedule, table
from .build import MAVEN_FLAGS, WITHOUT_TESTS, Build
from .parts import GATE, VERIFY_JOB, Job
from .results import Memory, Result, git
from .runner import Runner

HOME = Path(__file__).resolve().parents[2]
REPORTS = HOME / "target/test-reports"
TEST_SOURCES = ("*/src/test/*.java", "*/src/test/*.py", "*/src/fixtures/*.java")


class Suite:
    """One call of `.ci/run`."""

    def __init__(self, jdk: Path, cache: Path) -> None:
        self._build = Build(HOME, jdk, cache)
        self._files = results.tree(HOME)
        self._name = results.describe(HOME, self._files)
        self._memory = Memory(cache / "results", self._files)
        self._results: dict[str, Result] = {}  # the results that count for this call
        self._has_changed = False

    def changed_parts(self, commit: str) -> list[str]:
        files = results.differences(HOME, commit, self._files)
        if not files:
            return []
        self._build_once()
        rules = self._changes()
        causes: dict[str, str] = {}
        for file in files:
            causes = dict.fromkeys(rules.parts_of(file), file) | causes
        chosen = [part for part in parts.names(HOME) if part in causes]
        print(*(f"{part:<11} for {causes[part]}" for part in chosen), sep="\n", flush=True)
        return chosen

    def run(self, chosen: list[str], resumes: bool, pattern: str = "") -> bool:
        """Returns whether all parts are green.

        resumes: whether jobs that are green, and that no change since concerns, are left out
        pattern: only the classes whose name contains this text"""
        jobs = [VERIFY_JOB] if GATE in chosen and not pattern else []
        if resumes:
            self._results = self._memory.green()
        with subprocess.Popen(["nice", "-n", "10", ".ci/install", *chosen], cwd=HOME, stdin=subprocess.DEVNULL) as installation:
            if jobs and VERIFY_JOB.key not in self._results:  # this job needs no library, so it does not wait for the installation
                self._verify()
            self._build_once()
        if installation.returncode:
            raise RuntimeError("the libraries of these parts could not be installed; see above")
        parts.require_known(self._build.methods(), parts.names(HOME))
        jobs += [job for job in parts.jobs(self._build.methods(), chosen) if not pattern or fnmatchcase(job.name, f"*{pattern}*")]
        chosen = [part for part in chosen if not pattern or any(job.part == part for job in jobs)]
        kept = self._still_green(jobs) if resumes else {}
        self._results |= kept
        pending = [job for job in jobs if job.key not in self._results]
        seconds = table.read_times(HOME / ".ci/times.tsv") | self._memory.last_seconds()
        try:
            Runner(self._start, REPORTS, self._ended).run(schedule.order(pending, chosen, seconds))
        finally:
            table.write_times(HOME / "target/test-times.tsv", jobs, self._results)
            what = "files that changed meanwhile" if self._has_changed else self._name
            what += f", {len(kept)} of them from runs before changes that do not concern them" if kept else ""
            print(
                f"\nThe results for {what}; target/test-times.tsv has each class's time.", *table.lines(chosen, jobs, self._results), sep="\n"
            )
        return bool(chosen) and all(table.state([job for job in jobs if job.part == part], self._results) == "green" for part in chosen)

    def _changes(self) -> changes.Changes:
        paths = git(HOME, "ls-files", "-coz", "--exclude-standard", *TEST_SOURCES).split("\0")
        sources = {path: (HOME / path).read_text(errors="replace") for path in paths if (HOME / path).is_file()}
        return changes.Changes(changes.rules((HOME / ".ci/paths").read_text()), parts.names(HOME), self._build.methods(), sources)

    def _still_green(self, jobs: list[Job]) -> dict[str, Result]:
        """The results of earlier runs that no later change concerns, so that mending one test does not repeat all other tests."""
        earlier, rules = self._memory.green_earlier(), self._changes()
        hashes = {files for files, _ in earlier.values()}
        changed = {files: results.differences(HOME, files, self._files) for files in hashes if results.is_known(HOME, files)}
        found = [(job, *earlier[job.key]) for job in jobs if job.key in earlier and job.key not in self._results]
        return {job.key: result for job, files, result in found if files in changed and not any(rules.concerns(f, job) for f in changed[files])}

    def _start(self, job: Job) -> tuple[list[str], Path, dict[str, str]]:
        command = f"{job.command} {MAVEN_FLAGS}" if job == VERIFY_JOB else job.command
        return self._build.server(job) if job.methods else (["sh", "-c", command], HOME, dict(os.environ))

    def _ended(self, job: Job, result: Result) -> None:
        if job == VERIFY_JOB:
            for folder in self._build.reports():
                result.add_reports(folder)
        self._results[job.key] = result
        self._has_changed = self._has_changed or results.tree(HOME) != self._files
        if not self._has_changed:
            self._memory.add(job, result)

    def _verify(self) -> None:
        for folder in self._build.reports():
            shutil.rmtree(folder, ignore_errors=True)
        Runner(self._start, REPORTS, self._ended, to_terminal=True).run([VERIFY_JOB])
        if not self._results[VERIFY_JOB.key].errors:  # else Maven has left out the later modules
            self._build.list_tests(self._files)

    def _build_once(self) -> None:
        if not self._build.is_of(self._files):
            print("Building ...", flush=True)
            if subprocess.run(WITHOUT_TESTS, shell=True, cwd=HOME, stdin=subprocess.DEVNULL, check=False).returncode:
                raise RuntimeError("the build has failed; see above")
            self._build.list_tests(self._files)
        self._build.show_to_launcher()


def main(jdk: str, cache: str, first: str, *rest: str) -> bool:
    suite, all_parts = Suite(Path(jdk), Path(cache)), parts.names(HOME)
    if first in ("all", "release"):
        return suite.run(all_parts if first == "release" else parts.routine(HOME), resumes=not rest)
    if first == "only":
        return suite.run([part for part in all_parts if part in rest[1:] or not rest[1:]], resumes=False, pattern=rest[0])
    if first != "changed":
        return suite.run(list(dict.fromkeys((first, *rest))), resumes=False)
    chosen = suite.changed_parts(rest[0] if rest else "HEAD")
    if not chosen:
        print("No file has changed, so no test is run.")
    return not chosen or suite.run(chosen, resumes=True)


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(0 if main(*sys.argv[1:]) else 1)
    except KeyboardInterrupt:
        sys.exit("Interrupted. `.ci/run all` or `release` continues with the classes that are not green yet.")
    except RuntimeError as error:
        sys.exit(f".ci/run: {error}")
