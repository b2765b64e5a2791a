"""What a run of the suite prints at its end, and the times that it leaves."""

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
    known = {job.key: results[job.key] for job in jobs if job.key in results}
    notes = [f"RED {key}: {problem}" for key, result in known.items() for problem in result.problems]
    notes += [f"red at an earlier attempt, {key}: {problem}" for key, result in known.items() for problem in result.red_before]
    rows = [_row(part, [job for job in jobs if job.part == part], known) for part in parts]
    passed, failed, skipped = _counts(list(known.values()))
    heading = ROW.format("part", "state", "minutes", "CPU minutes", "passed", "failed", "skipped")
    return [*notes, "", heading, *rows, _row("total", jobs, known), "", f"Tests: {passed} passed, {failed} failed, {skipped} skipped"]


def _row(name: str, jobs: Sequence[Job], results: Mapping[str, Result]) -> str:
    known = [results[job.key] for job in jobs if job.key in results]
    minutes = (f"{sum(seconds) / 60:.1f}" for seconds in ([each.share for each in known], [each.cpu_seconds for each in known]))
    return ROW.format(name, state(jobs, results), *minutes, *_counts(known))


def _counts(results: Sequence[Result]) -> tuple[int, int, int]:
    return sum(each.passed for each in results), sum(len(each.failed) for each in results), sum(len(each.skipped) for each in results)


def write_times(folder: Path, jobs: Sequence[Job], results: Mapping[str, Result]) -> None:
    """Writes a file for each part, with the seconds and CPU seconds of its classes, the most expensive first."""
    folder.mkdir(parents=True, exist_ok=True)
    for part in {job.part for job in jobs}:
        rows: list[tuple[float, float, str]] = []
        for job, result in ((job, results[job.key]) for job in jobs if job.part == part and job.key in results):
            rows.append((result.cpu_seconds, result.seconds, job.name))
            rows += [(cpu, seconds, f"{job.name}: {name}") for name, (seconds, cpu) in result.classes.items() if job.command]
        text = "".join(f"{name}\t{seconds:.1f}\t{cpu:.1f}\n" for cpu, seconds, name in sorted(rows, reverse=True))
        (folder / f"{part}.tsv").write_text("class\tseconds\tCPU seconds\n" + text)
