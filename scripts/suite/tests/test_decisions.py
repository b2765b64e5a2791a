"""Which part a test or a file belongs to, and which job starts when."""

import itertools
import random
import subprocess
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from .. import changes, parts, schedule
from ..parts import VERIFY, Job, Method

HOME = Path(__file__).parents[3]
NAMES = parts.names(HOME)
RULES = changes.rules((HOME / ".ci/paths").read_text())


def method(name, tags="", rules="", module="cli", test="test", cases=""):
    return Method.parse(module, f"dev.muster.{name}\t{test}\t{tags}\t{rules}\t{name}/{test}\t{cases}")


@pytest.mark.parametrize(
    ("module", "tags", "expected"),
    [
        ("cli", "", {VERIFY}),
        ("cli", "slow", {"units"}),
        ("simulator", "slow", {"simulator"}),
        ("simulator", "slow,gate", {"gate"}),
        ("cli", "habits", {"habits"}),
        ("cli", "habits,campaigns", {"campaigns"}),
        ("cli", "scripts,smoke", {VERIFY}),
        ("cli", "frameworks,newest", {"frameworks", "newest"}),
        ("cli", "frameworks,gate,newest", {"gate", "newest"}),
    ],
)
def test_a_test_runs_in_one_part_and_perhaps_again_in_newest(module, tags, expected):
    assert method("ATest", tags, module=module).parts == expected


def test_only_a_release_needs_other_pythons_other_libraries_clusters_and_campaigns():
    assert set(NAMES) - set(parts.routine(HOME)) == {"pythons", "versions", "newest", "clusters", "replacements", "campaigns"}


def test_a_part_runs_the_routine_cases_of_a_method_and_the_campaigns_all():
    sampled = method("ATest", "habits", cases="1,3")
    assert sampled.parts == {"habits", "campaigns"}
    assert sampled.ids_in("habits") == ["ATest/test/[test-template-invocation:#1]", "ATest/test/[test-template-invocation:#3]"]
    assert sampled.ids_in("campaigns") == ["ATest/test"]


def test_a_tag_of_no_part_is_refused():
    parts.require_known([method("ATest"), method("ATest", "slow"), method("ATest", "habits,newest")], NAMES)
    with pytest.raises(RuntimeError, match="ATest.test has a tag that .ci/parts lacks: habit$"):
        parts.require_known([method("ATest", "habit")], NAMES)


def test_a_job_has_the_tests_of_one_class_in_one_part_unless_they_are_concurrent():
    methods = [method("ATest", tags, test=test) for test, tags in zip("abc", ("habits", "habits", "habits,gate"))]
    methods += [method("BTest", "habits", "concurrent", test=test) for test in "ab"]
    jobs = parts.jobs(methods, ["habits"])
    assert {job.key: len(job.methods) for job in jobs} == {"habits/cli.ATest": 2, "habits/cli.BTest.a": 1, "habits/cli.BTest.b": 1}


@pytest.mark.parametrize("seed", range(50))
def test_each_job_starts_and_none_beside_one_that_it_excludes(seed):
    dice = random.Random(seed)
    rules = ["", "", "", "isolated", "lock:a", "lock:b", "lock:a,lock:b"]
    pending = [Job("hosts", str(number), (method("ATest", "hosts", dice.choice(rules)),)) for number in range(30)]
    running, cores = [], dice.randint(1, 4)
    while pending:
        job = schedule.next_job(pending, running, cores, dice.choice((0, 0.5)))
        if job:
            pending.remove(job)
            running.append(job)
        else:
            running.pop(dice.randrange(len(running)))  # fails if nothing runs and nothing starts
        assert len(running) <= cores * schedule.JOBS_PER_CORE_MAX
        assert not any(one.is_isolated or one.locks & other.locks for one, other in itertools.permutations(running, 2))


def test_more_jobs_than_cores_run_only_while_the_cores_are_idle():
    first, second, third = (Job("hosts", name) for name in "abc")
    assert schedule.next_job([second], [first], 2, idle=0) == second
    assert schedule.next_job([third], [first, second], 2, idle=0) is None
    assert schedule.next_job([third], [first, second], 2, idle=0.4) == third


def test_isolated_and_locked_jobs_come_first_and_then_the_longest_of_each_part():
    described = [
        ("gate", "short", ""),
        ("gate", "long", ""),
        ("hosts", "longest", ""),
        ("hosts", "locked", "lock:a"),
        ("hosts", "alone", "isolated"),
    ]
    jobs = [Job(part, name, (method("ATest", "hosts", rules),)) for part, name, rules in described]
    ordered = schedule.order(jobs, NAMES, {"gate/short": 1, "gate/long": 100, "hosts/longest": 900})
    assert [job.name for job in ordered] == ["alone", "locked", "long", "short", "longest"]


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        ("README.md", []),
        ("cli/src/test/java/dev/muster/HabitsTest.java", ["habits"]),
        ("cli/src/test/java/dev/muster/Runs.java", ["gpus", "habits"]),
        ("cli/src/test/resources/probe.py", ["habits"]),
        ("cli/src/test/resources/errors/sitecustomize.py", NAMES),
        ("storage-s3/src/main/java/Bucket.java", ["clusters", "units"]),
        ("master/src/main/java/Job.java", NAMES),
        ("a-new-module/pom.xml", NAMES),
    ],
)
def test_a_changed_file_belongs_to_the_gate_and_to_the_parts_that_use_it(file, expected):
    sources = {
        "cli/src/test/java/dev/muster/HabitsTest.java": 'new Runs("train.py")',
        "cli/src/test/java/dev/muster/GpuTest.java": 'new Runs("other.py")',
        "cli/src/test/resources/train.py": "import probe",
    }
    known = changes.Changes(RULES, NAMES, [method("HabitsTest", "habits"), method("GpuTest", "gpus")], sources)
    assert known.parts_of(file) == {"gate", *expected}


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        ("README.md", ""),
        ("cli/src/test/java/dev/muster/ATest.java", "A"),
        ("cli/src/test/resources/train.py", "B"),
        ("cli/src/test/resources/errors/sitecustomize.py", "AB"),
        ("python/muster/run.py", "AB"),
        ("master/src/main/java/Job.java", "AB"),
    ],
)
def test_a_change_concerns_the_gate_and_only_the_classes_that_use_the_file(file, expected):
    methods = [method("ATest", "habits"), method("BTest", "habits")]
    known = changes.Changes(RULES, NAMES, methods, {"cli/src/test/java/dev/muster/BTest.java": 'new Runs("train.py")'})
    assert "".join(job.methods[0].type[-5] for job in parts.jobs(methods, ["habits"]) if known.concerns(file, job)) == expected
    assert known.concerns(file, parts.VERIFY_JOB)


def test_each_rule_names_parts_and_is_the_first_to_match_some_file():
    files = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard"], cwd=HOME, capture_output=True, text=True, check=True
    ).stdout.splitlines()
    used = {next((pattern for pattern, _ in RULES if fnmatchcase(file, pattern)), None) for file in files}
    assert {pattern for pattern, _ in RULES} - used == set()
    assert {part for _, named in RULES for part in named} <= {*NAMES, changes.USERS, changes.ALL}
