"""Finds the parts and the jobs that changed files belong to, by the rules in `.ci/paths`."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from .parts import GATE, VERIFY, Job, Method

USERS, ALL = "users", "all"


def rules(text: str) -> list[tuple[str, list[str]]]:
    """Each pattern of `.ci/paths` with its parts."""
    lines = [line.split() for line in text.splitlines() if line.strip() and not line.startswith("#")]
    return [(pattern, parts) for pattern, *parts in lines]


class Changes:
    """sources: the text of each file of tests, by its path"""

    def __init__(
        self, table: Sequence[tuple[str, list[str]]], parts: Sequence[str], methods: Iterable[Method], sources: Mapping[str, str]
    ) -> None:
        self._table, self._parts, self._sources = table, parts, sources
        self._of_class: dict[str, set[str]] = defaultdict(set)
        for method in methods:
            self._of_class[_source(method)] |= method.parts - {VERIFY}
        self._users: dict[str, set[str]] = {}

    def parts_of(self, file: str) -> set[str]:
        """A file that no rule names belongs to all parts. Every file belongs to the gate, which builds and lints it."""
        whole, classes = self._dependents(file)
        return whole.union(*(self._of_class[path] for path in classes))

    def concerns(self, file: str, job: Job) -> bool:
        """Whether a change to the file may change the job's result."""
        whole, classes = self._dependents(file)
        return job.part in whole or any(_source(method) in classes for method in job.methods)

    def _dependents(self, file: str) -> tuple[set[str], set[str]]:
        """Whole parts, and the files of further test classes."""
        named = next((parts for pattern, parts in self._table if fnmatchcase(file, pattern)), [ALL])
        classes = self._users_of(file) if USERS in named else set()
        is_unnamed = USERS in named and not classes and "/src/test/" in file and not file.endswith("Test.java")  # a test may name its folder
        return set(self._parts) if ALL in named or is_unnamed else {GATE, *named} - {USERS}, classes

    def _users_of(self, file: str) -> set[str]:
        """The test classes that are this file or name it, also through other files of tests."""
        if file not in self._users:
            reached, waiting = {file}, [file]
            while waiting:
                mention = _mention(PurePosixPath(waiting.pop()))
                users = {path for path, text in self._sources.items() if path not in reached and mention.search(text)}
                reached |= users
                waiting += users
            self._users[file] = reached & self._of_class.keys()
        return self._users[file]


def _source(method: Method) -> str:
    return f"{method.module}/src/test/java/{method.type.replace('.', '/')}.java"


def _mention(file: PurePosixPath) -> re.Pattern[str]:
    name, stem = re.escape(file.name), re.escape(file.stem)
    if file.suffix == ".java":
        return re.compile(rf"{stem}\b")
    return re.compile(rf"{name}\b|(?:import|from) {stem}\b|/{stem}\"")
