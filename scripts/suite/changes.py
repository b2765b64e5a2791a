"""Finds the parts that changed files belong to, by the rules in `.ci/paths`."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from .parts import GATE, VERIFY, Method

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
            file = f"{method.module}/src/test/java/{method.type.replace('.', '/')}.java"
            self._of_class[file] |= method.parts - {VERIFY}

    def parts_of(self, file: str) -> set[str]:
        """A file that no rule names belongs to all parts. Every file belongs to the gate, which builds and lints it."""
        named = next((parts for pattern, parts in self._table if fnmatchcase(file, pattern)), [ALL])
        if ALL in named:
            return set(self._parts)
        return {GATE} | (set(named) - {USERS}) | (self._of_users(file) if USERS in named else set())

    def _of_users(self, file: str) -> set[str]:
        """The parts of the test classes that are this file or name it, also through other files of tests."""
        reached, waiting = {file}, [file]
        while waiting:
            mention = _mention(PurePosixPath(waiting.pop()))
            users = {path for path, text in self._sources.items() if path not in reached and mention.search(text)}
            reached |= users
            waiting += users
        classes = reached & self._of_class.keys()
        if not classes and "/src/test/" in file and not file.endswith("Test.java"):  # a test may name only its folder
            return set(self._parts)
        return set().union(*(self._of_class[path] for path in classes))


def _mention(file: PurePosixPath) -> re.Pattern[str]:
    name, stem = re.escape(file.name), re.escape(file.stem)
    if file.suffix == ".java":
        return re.compile(rf"{stem}\b")
    return re.compile(rf"{name}\b|(?:import|from) {stem}\b|/{stem}\"")
