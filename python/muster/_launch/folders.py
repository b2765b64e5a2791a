"""The folders that a prelude makes. A process that repeats it works in those of the first one."""

from __future__ import annotations

import os
from collections.abc import Callable

from .._recovery.dated import is_only_date, undated
from .footprint import Footprint
from .paths import is_temporary

MADE_MAX = 256
WRITTEN_ONCE = "/wandb/"  # it makes a folder for each process, and cannot append to a former one


class Folders:
    """former: of the first prelude"""

    def __init__(self, former: Footprint, say: Callable[[str], None]) -> None:
        self._say = say
        self.recall(former)
        self._made: list[str] = []
        self._keys: dict[str, str] = {}  # by dated path

    def recall(self, former: Footprint) -> None:
        self._former, self._former_dated = former, dict(former.dated)

    def follows_former(self, path: str) -> bool:
        """The script is about to make this folder. Returns whether it has been given the run's own instead."""
        former = self._former_dated.get(self._key(path))
        if former and os.path.isdir(former) and os.path.isdir(os.path.dirname(path)) and not self._is_shared(path, former):
            if not os.path.lexists(path):
                self._link(path, former)
            if os.path.realpath(path) == os.path.realpath(former):
                return True
        return os.path.realpath(path) in self._former.made and os.path.isdir(path)

    def _key(self, path: str) -> str:
        name = undated(path)
        if name == path or is_temporary(path) or WRITTEN_ONCE in path:
            return ""
        if path not in self._keys:
            self._keys[path] = f"{sum(key.partition(' ')[2] == name for key in self._keys.values())} {name}"
        return self._keys[path]

    def _is_shared(self, path: str, former: str) -> bool:
        """A link for the folder of a day would take other runs along. The folders in it get links instead."""
        return is_only_date(path) and any(each.startswith(former + os.sep) for each in self._former_dated.values())

    def _link(self, path: str, former: str) -> None:
        try:
            os.symlink(os.path.relpath(os.path.realpath(former), os.path.realpath(os.path.dirname(path))), path)
        except OSError:  # another rank has made it, or the file system has no links
            return
        self._say(f"new processes work in {former}, and the folders that the script names after the time are links to it")

    def made(self, path: str) -> None:
        if len(self._made) < MADE_MAX and not is_temporary(path):
            self._made.append(os.path.realpath(path))

    def footprint(self) -> Footprint:
        return Footprint(made=tuple(self._made), dated=tuple((key, path) for path, key in list(self._keys.items())[:MADE_MAX]))
