"""The results of jobs, which are remembered for each state of the files."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from dataclasses import asdict, dataclass, field
from pathlib import Path
from xml.etree import ElementTree

from .parts import Job

TREES_KEPT = 20


@dataclass
class Result:
    """share: the job's part of the run's time, which it has split with concurrent jobs by their CPU time"""

    seconds: float = 0
    cpu_seconds: float = 0
    share: float = 0
    passed: int = 0
    failed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)  # of the job's process
    classes: dict[str, list[float]] = field(default_factory=dict)  # seconds and CPU seconds
    red_before: list[str] = field(default_factory=list)  # the problems of earlier attempts with the same files

    @property
    def problems(self) -> list[str]:
        return self.errors + self.failed + [f"skipped: {test}" for test in self.skipped]

    def add_reports(self, folder: Path) -> None:
        """Adds the files of `ClassReports.java` and of pytest."""
        for report in sorted(folder.glob("*.tsv")):
            times, *tests = report.read_text().splitlines()
            self.classes[report.stem] = [float(number) for number in times.split("\t")]
            for outcome, name, reason in (line.split("\t") for line in tests):
                self._add(outcome, f"{report.stem.rpartition('.')[2]}.{name}: {reason}")
        for report in sorted(folder.glob("*.xml")):
            for test in ElementTree.parse(report).iter("testcase"):
                problem = next((child for child in test if child.tag in ("failure", "error", "skipped")), None)
                outcome = "passed" if problem is None else "skipped" if problem.tag == "skipped" else "failed"
                reason = "" if problem is None else problem.get("message", "").partition("\n")[0]
                self._add(outcome, f"{test.get('classname')}.{test.get('name')}: {reason}")

    def _add(self, outcome: str, test: str) -> None:
        if outcome == "passed":
            self.passed += 1
        else:
            (self.failed if outcome == "failed" else self.skipped).append(test)


def git(home: Path, *words: str, environment: dict[str, str] | None = None) -> str:
    return subprocess.run(["git", *words], cwd=home, env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def tree(home: Path) -> str:
    """Git's hash of the files as they are now, with the changes that are not committed."""
    with tempfile.TemporaryDirectory() as folder:
        index = shutil.copy2(home / git(home, "rev-parse", "--git-path", "index"), folder)
        environment = {**os.environ, "GIT_INDEX_FILE": index}
        git(home, "add", "--all", environment=environment)
        return git(home, "write-tree", environment=environment)


def differences(home: Path, before: str, after: str) -> list[str]:
    """The paths that differ between two commits or hashes of the files."""
    return git(home, "diff", "--name-only", "--no-renames", "-z", before, after).split("\0")[:-1]


def is_known(home: Path, files: str) -> bool:
    """Another clone may have made the hash."""
    return subprocess.run(["git", "cat-file", "-e", files], cwd=home, capture_output=True, check=False).returncode == 0


def describe(home: Path, files: str) -> str:
    commit = git(home, "rev-parse", "--short=8", "HEAD")
    return commit if git(home, "rev-parse", "HEAD^{tree}") == files else f"{commit} with changes"


class Memory:
    """The results for one hash of the files. The results are outside the checkout, so a fresh clone of the commit finds them."""

    def __init__(self, folder: Path, files: str) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._file = folder / f"{files}.json"
        self._others = sorted(set(folder.glob("*.json")) - {self._file}, key=lambda file: file.stat().st_mtime)
        for file in self._others[:-TREES_KEPT]:
            file.unlink()
        self._results = _read(self._file)

    def green(self) -> dict[str, Result]:
        return {key: result for key, result in self._results.items() if not result.problems}

    def add(self, job: Job, result: Result) -> None:
        earlier = self._results.get(job.key, Result())
        result.red_before = earlier.red_before + earlier.problems
        self._results[job.key] = result
        partial = self._file.with_suffix(f".{os.getpid()}")
        partial.write_text(json.dumps({key: asdict(each) for key, each in self._results.items()}))
        partial.replace(self._file)

    def green_earlier(self) -> dict[str, tuple[str, Result]]:
        """Each job that has not run with these files and was green when it last ran, with the hash of the files of that run."""
        newest = {key: (file.stem, result) for file in self._others for key, result in _read(file).items()}
        return {key: last for key, last in newest.items() if key not in self._results and not last[1].problems}

    def last_seconds(self) -> dict[str, float]:
        """The newest time of each job, also with other files."""
        return {key: result.seconds for file in [*self._others, self._file] for key, result in _read(file).items()}


def _read(file: Path) -> dict[str, Result]:
    try:
        return {key: Result(**fields) for key, fields in json.loads(file.read_text()).items()}
    except (OSError, ValueError, TypeError):  # missing, or of another version of this package: the jobs run again
        return {}
