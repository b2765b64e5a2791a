"""The table that a run of the suite prints at its end, and the file of its times."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from .parts import Job
from .results import Result

ROW = "{:<11} {:<10} {:>7} {:>11} {:>6} {:>6} {:>7}"


def state(jobs: Sequence[Job], results: Mapping[str, Result]) -> str:
    if any(results[job.key].problems for job in jobs if job.key in results):
        return "RED"
    return "green" if jobs and all(job.key in results for job in jobs) else "unfinished"


def lines(parts: Sequence[str], jobs: Sequence[Job], results: Mapping[str, Result]) -> list[str]:
    """The problems, a row for each part, and the sum."""
    finished = {job.key: results[job.key] for job in jobs if job.key in results}
    notes = [f"RED {key}: {problem}" for key, result in finished.items() for problem in result.problems]
    notes += [f"red at an earlier attempt, {key}: {problem}" for key, result in finished.items() for problem in result.red_before]
    rows = [_row(part, [job for job in jobs if job.part == part], finished) for part in parts]
    passed, failed, skipped = _counts(list(finished.values()))
    heading = ROW.format("part", "state", "minutes", "CPU minutes", "passed", "failed", "skipped")
    return [*notes, "", heading, *rows, _row("total", jobs, finished), "", f"Tests: {passed} passed, {failed} failed, {skipped} skipped"]


def _row(name: str, jobs: Sequence[Job], results: Mapping[str, Result]) -> str:
    finished = [results[job.key] for job in jobs if job.key in results]
    minutes = (f"{sum(seconds) / 60:.1f}" for seconds in ([each.share for each in finished], [each.cpu_seconds for each in finished]))
    return ROW.format(name, state(jobs, results), *minutes, *_counts(finished))


def _counts(results: Sequence[Result]) -> tuple[int, int, int]:
    return sum(each.passed for each in results), sum(len(each.failed) for each in results), sum(len(each.skipped) for each in results)


def read_times(file: Path) -> dict[str, float]:
    """The seconds of each job in a file that `write_times` has written."""
    return {key: float(seconds) for key, seconds, _ in (line.split("\t") for line in file.read_text().splitlines()[1:])}


def write_times(file: Path, jobs: Sequence[Job], results: Mapping[str, Result]) -> None:
    """Writes the seconds and CPU seconds of each class, within each part the most expensive first."""
    rows: list[tuple[str, float, float, str]] = []
    for job, result in ((job, results[job.key]) for job in jobs if job.key in results):
        rows.append((job.part, result.cpu_seconds, result.seconds, job.key))
        rows += [(job.part, cpu, seconds, f"{job.key}: {name}") for name, (seconds, cpu) in result.classes.items() if job.command]
    rows.sort(key=lambda row: (row[0], -row[1]))
    file.write_text("class\tseconds\tCPU seconds\n" + "".join(f"{name}\t{seconds:.0f}\t{cpu:.0f}\n" for _, cpu, seconds, name in rows))
