"""The parts of the suite, and the jobs that their tests are run in."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

GATE, NEWEST, CAMPAIGNS, FIRST_OF_RELEASE = "gate", "newest", "campaigns", "pythons"
VERIFY = "./mvnw verify"  # runs the quick tests by itself, as the first job of the gate
INSTEAD_TAGS = frozenset((GATE, "versions", CAMPAIGNS))  # each takes a method out of the part of its class
UNIT_TAGS = frozenset(("slow", GATE))


def _words(text: str) -> tuple[str, ...]:
    return tuple(filter(None, text.split(",")))


@dataclass(frozen=True)
class Method:
    """A test method, as `TestList.java` prints it."""

    module: str
    type: str
    name: str
    tags: frozenset[str]
    rules: frozenset[str]
    id: str
    routine_cases: tuple[str, ...] = ()  # empty: all

    @staticmethod
    def parse(module: str, line: str) -> Method:
        type_, name, tags, rules, id_, cases = line.split("\t")
        return Method(module, type_, name, frozenset(_words(tags)), frozenset(_words(rules)), id_, _words(cases))

    def ids_in(self, part: str) -> list[str]:
        """JUnit's identifiers of the method's cases that this part runs."""
        if part == CAMPAIGNS or not self.routine_cases:
            return [self.id]
        return [f"{self.id}/[test-template-invocation:#{number}]" for number in self.routine_cases]

    @property
    def is_real_run(self) -> bool:
        return bool(self.tags - UNIT_TAGS)

    @property
    def parts(self) -> set[str]:
        """The parts that run this method. The quick tests of the gate have `VERIFY`."""
        repeated = {NEWEST} & self.tags
        if "smoke" in self.tags or not (self.is_real_run or "slow" in self.tags):
            return {VERIFY} | repeated
        if self.tags & INSTEAD_TAGS:
            return set(self.tags & INSTEAD_TAGS) | repeated
        if self.is_real_run:
            return set(self.tags - UNIT_TAGS) | ({CAMPAIGNS} if self.routine_cases else set())
        return {"simulator" if self.module == "simulator" else "units"}


@dataclass(frozen=True)
class Job:
    """Tests that run in one go: the tests of one class in one part, or a command."""

    part: str
    name: str
    methods: tuple[Method, ...] = ()
    command: str = ""

    @property
    def key(self) -> str:
        return f"{self.part}/{self.name}"

    @property
    def is_isolated(self) -> bool:
        return any("isolated" in method.rules for method in self.methods)

    @property
    def locks(self) -> frozenset[str]:
        return frozenset(rule for method in self.methods for rule in method.rules if rule.startswith("lock:"))

    @property
    def is_real_run(self) -> bool:
        return any(method.is_real_run for method in self.methods)


VERIFY_JOB = Job(GATE, "verify", command=VERIFY)
COMMANDS = (Job(GATE, "lint", command=".ci/lint"), Job(GATE, "site", command="scripts/site.sh"))


def names(home: Path) -> list[str]:
    """The parts, in the order of `.ci/parts`."""
    return [line.split()[0] for line in (home / ".ci/parts").read_text().splitlines() if line and not line.startswith("#")]


def routine(home: Path) -> list[str]:
    """The parts of `.ci/run all`, which stand before the parts that only a release needs."""
    known = names(home)
    return known[: known.index(FIRST_OF_RELEASE)]


def require_known(methods: Iterable[Method], known: Iterable[str]) -> None:
    """A test with the tag of no part would never run."""
    allowed = {*known, VERIFY}
    for method in methods:
        if method.parts - allowed:
            raise RuntimeError(f"{method.type}.{method.name} has a tag that .ci/parts lacks: {', '.join(sorted(method.parts - allowed))}")


def jobs(methods: Iterable[Method], chosen: Iterable[str]) -> list[Job]:
    """The jobs of these parts, except `VERIFY_JOB`. Each method of a class with the rule `concurrent` is a job of its own."""
    chosen = set(chosen)
    grouped: dict[tuple[str, str], list[Method]] = defaultdict(list)
    for method in methods:
        name = f"{method.module}.{method.type.removeprefix('dev.muster.')}" + (f".{method.name}" if "concurrent" in method.rules else "")
        for part in method.parts & chosen:
            grouped[part, name].append(method)
    return [job for job in COMMANDS if job.part in chosen] + [Job(*key, tuple(group)) for key, group in sorted(grouped.items())]
