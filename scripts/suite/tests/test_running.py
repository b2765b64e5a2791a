"""Jobs in real processes, and what is remembered of them."""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from .. import results, table
from ..build import Build
from ..parts import Job, Method
from ..results import Memory, Result
from ..runner import Runner

# Stands in for TestServer.java. A test's identifier is its outcome.
SERVER = """
import os, sys
with open(sys.argv[2], "w", buffering=1) as answers:
    for folder, outcome in (line.split() for line in open(sys.argv[1])):
        print("output of", outcome, "in", os.getpid(), flush=True)
        if outcome == "crashes":
            os._exit(0)
        if outcome != "absent":
            open(folder + "/a.ATest.tsv", "w").write(f"1.5\\t0.5\\n{outcome}\\tgiven\\treason\\n")
        print(file=answers)
"""


def run(folder, jobs):
    def start(job):
        return [sys.executable, "-c", SERVER] if job.methods else ["sh", "-c", job.command], folder, dict(os.environ)

    ended = {}
    Runner(start, folder, lambda job, result: ended.update({job.key: result})).run(jobs)
    return ended


def of_class(part, name, outcome):
    return Job(part, name, (Method("cli", name, "given", frozenset([part]), frozenset(["lock:turns"]), outcome),))


def test_the_run_continues_after_each_kind_of_failure_and_its_table_names_them(tmp_path):
    jobs = [of_class("hosts", outcome, outcome) for outcome in ("failed", "skipped", "crashes", "absent")]
    jobs += [Job("gate", "lint", command="exit 3"), of_class("habits", "last", "passed"), Job("habits", "site", command="true")]
    ended = run(tmp_path, jobs)
    assert {key: result.problems for key, result in ended.items()} == {
        "hosts/failed": ["ATest.given: reason"],
        "hosts/skipped": ["skipped: ATest.given: reason"],
        "hosts/crashes": ["its process has exited with 0"],
        "hosts/absent": ["no test has run"],
        "gate/lint": ["its process has exited with 3"],
        "habits/last": [],
        "habits/site": [],
    }
    lines = table.lines(["gate", "hosts", "habits", "gpus"], [*jobs, Job("gpus", "never")], ended)
    assert [line.split()[:2] for line in lines[-7:-2]] == [
        ["gate", "RED"],
        ["hosts", "RED"],
        ["habits", "green"],
        ["gpus", "unfinished"],
        ["total", "RED"],
    ]
    assert lines[-1] == "Tests: 1 passed, 1 failed, 1 skipped"


def test_a_process_serves_the_next_class_unless_a_test_has_failed_in_it(tmp_path):
    run(tmp_path, [of_class("hosts", name, outcome) for name, outcome in zip("abc", ("passed", "failed", "passed"))])
    first, second, third = ((tmp_path / "hosts" / name / "output.log").read_text().split() for name in "abc")
    assert [words[:3] for words in (first, second)] == [["output", "of", "passed"], ["output", "of", "failed"]]
    assert first[4:] == second[4:] != third[4:]


def test_the_tests_in_a_report_of_pytest_count(tmp_path):
    (tmp_path / "test_it.py").write_text("import pytest\ndef test_a(): pass\ndef test_b(): assert 0\ndef test_c(): pytest.skip('why')\n")
    subprocess.run([sys.executable, "-m", "pytest", "--junitxml=report.xml"], cwd=tmp_path, capture_output=True, check=False)
    result = Result()
    result.add_reports(tmp_path)
    assert (result.passed, result.failed, result.skipped) == (1, ["test_it.test_b: assert 0"], ["test_it.test_c: why"])


def test_only_a_green_result_of_the_same_files_is_remembered_and_a_red_attempt_stays_visible(tmp_path):
    green, red = Job("hosts", "green"), Job("hosts", "red")
    Memory(tmp_path, "one").add(green, Result(seconds=7, passed=1))
    Memory(tmp_path, "one").add(red, Result(failed=["timeout"]))
    assert list(Memory(tmp_path, "one").green()) == [green.key]
    assert Memory(tmp_path, "other").green() == {}
    assert Memory(tmp_path, "other").last_seconds()[green.key] == 7

    Memory(tmp_path, "one").add(red, Result(passed=1))
    lines = table.lines(["hosts"], [green, red], Memory(tmp_path, "one").green())
    assert lines[0] == "red at an earlier attempt, hosts/red: timeout"
    assert lines[-3].split()[:2] == ["total", "green"]


def test_only_the_last_result_of_a_job_counts_for_other_files(tmp_path):
    jobs = [Job("hosts", name) for name in ("kept", "red later", "red now")]
    for job in jobs:
        Memory(tmp_path, "first").add(job, Result(passed=1))
    os.utime(tmp_path / "first.json", (1, 1))
    Memory(tmp_path, "second").add(jobs[1], Result(failed=["timeout"]))
    Memory(tmp_path, "third").add(jobs[2], Result(failed=["timeout"]))
    assert Memory(tmp_path, "third").green_earlier() == {"hosts/kept": ("first", Result(passed=1))}


@pytest.mark.parametrize("text", ["", "{", '{"hosts/a": {"of another version": 1}}'])
def test_a_damaged_memory_counts_as_empty(tmp_path, text):
    (tmp_path / "one.json").write_text(text)
    assert Memory(tmp_path, "one").green() == {}


def test_the_hash_of_the_files_changes_with_edits_and_new_files_but_not_with_ignored_ones(tmp_path):
    (tmp_path / ".gitignore").write_text("target\n")
    for words in ("init -q", "add .", "-c user.name=test -c user.email=test@example.org commit -qm first"):
        results.git(tmp_path, *words.split())
    hashes = [results.tree(tmp_path)]
    for name, text in (("target", "built"), ("new", "one"), ("new", "two")):
        (tmp_path / name).write_text(text)
        hashes.append(results.tree(tmp_path))
    assert hashes[0] == hashes[1]
    assert len(set(hashes)) == 3
    assert [results.describe(tmp_path, files).endswith("with changes") for files in hashes] == [False, False, True, True]
    assert results.git(tmp_path, "status", "--short") == "?? new"


@pytest.mark.parametrize("command", ["run", "bench"])
def test_the_launcher_builds_after_the_suite_only_if_a_source_was_edited(tmp_path, command):
    files = {"pom.xml": "<project/>", "cli/target/muster.jar": "", "benchmarks/target/muster-benchmarks.jar": ""}
    files |= {"scripts/jdk.sh": "find_jdk() { :; }; find_maven() { exit 7; }", "scripts/launch.sh": "launch() { :; }"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        os.utime(tmp_path / name, (0, 0))
    launcher = shutil.copy(Path(__file__).parents[3] / "muster", tmp_path)

    def builds():
        return {0: False, 7: True}[subprocess.run([launcher, command], capture_output=True, check=False).returncode]

    build = Build(tmp_path, tmp_path, tmp_path)
    assert builds()
    build.show_to_launcher()
    assert not builds()
    os.utime(tmp_path / "pom.xml", (time.time() + 1,) * 2)
    assert builds()
