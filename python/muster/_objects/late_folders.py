"""Folders that the script makes during training, as a logger does at its first write.

A recovery restores the flag by which the script knows that it has made the folder. The new process may have named another folder
after the time, or may run on another host, so the recovery makes that folder too.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
from collections.abc import Collection, Mapping
from typing import Any, Tuple

from .nodes import Attributes, Node
from .sweep import Slot

NAMES_MAX = 64
DATED = re.compile(r"\d{6}|\d\d[-_.:]\d\d[-_.:]\d\d")

Made = Tuple[Tuple[Tuple[Slot, int], str], ...]  # a state slot, 1 if it names a file within the folder, and the folder


class LateFolders:
    """variables: the script's variables, by name"""

    def __init__(self, nodes: Mapping[str, Node], variables: Mapping[str, Any]) -> None:
        values = [((name, ""), each) for name, each in variables.items()]
        values += [((path, key), each) for path, node in nodes.items() if isinstance(node, Attributes) for key, each in node.base.items()]
        names = [(slot, str(each)) for slot, each in values if _may_be_path(each)]
        names.sort(key=lambda each: not DATED.search(each[1]))
        self._folders = {(slot, up): each for slot, name in names[:NAMES_MAX] for up, each in enumerate((name, os.path.dirname(name)))}
        self._missing = {place for place, folder in self._folders.items() if folder and not os.path.exists(folder)}
        self._changed: set[Slot] = set()
        self._made: Made = ()

    def made(self, changed: Collection[Slot]) -> Made:
        """changed: the state slots that differ from the baseline. The storage is asked only when that set has a new member."""
        if self._missing and not self._changed.issuperset(changed):
            self._changed.update(changed)
            found = sorted((place for place in self._missing if os.path.isdir(self._folders[place])), key=str)
            self._missing.difference_update(found)
            self._made += tuple((place, self._folders[place]) for place in found)
        return self._made

    def make(self, made: Made) -> None:
        """Restored values may name files in the former folder, so both folders are made."""
        self._missing.difference_update(place for place, _ in made)
        self._made = tuple(made)
        for folder in {each for place, former in made for each in (former, self._folders.get(place, former))}:
            with contextlib.suppress(OSError):  # the script's own write will report the error
                os.makedirs(folder, exist_ok=True)


def _may_be_path(value: Any) -> bool:
    if type(value) is not str:
        return type(value) is pathlib.PosixPath
    return len(value) < 1024 and value.isprintable() and "://" not in value and (os.sep in value or bool(DATED.search(value)))
