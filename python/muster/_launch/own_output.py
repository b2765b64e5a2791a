"""Keeps a process that repeats the prelude from taking the run's own output for that of an earlier run.

A check that has found nothing in the first prelude finds nothing again, if the script would give up otherwise. Other checks see
the files as they are: a script that has missed its cache would build it again, while the ranks read it.
"""

from __future__ import annotations

import collections
import functools
import glob
import hashlib
import linecache
import os
import pathlib
import sys
import traceback
from collections.abc import Callable, Collection, Iterator
from types import FrameType
from typing import Any, NamedTuple

from .._objects.ownership import PACKAGE, STANDARD_LIBRARY, is_installed
from .._patching import Patches
from .._state.notes import Notes
from . import refusals
from .paths import is_scratch

PATHS_MAX = 16  # of one line; one that misses more is scanning its data
DIGITS = 12
PATCHING = f"{PACKAGE}_patching/"


class _Site(NamedTuple):
    file: str
    line: int
    key: str


class OwnOutput:
    """Acts from its construction until `end`.

    former: `absent` of the first prelude
    absent: the checks that have found nothing in this process
    """

    def __init__(self, host: Notes, former: Collection[str], say: Callable[[str], None]) -> None:
        self._host, self._say, self._pid = host, say, os.getpid()
        self._sites: set[str] = set()
        self.recall(former)
        self._misses: collections.Counter[str] = collections.Counter()
        self._seen: list[tuple[_Site, str]] = []  # checks that have found the run's output
        self.absent: set[str] = set()
        self._patches = patches = Patches()
        for module, name in ((os, "listdir"), *((os.path, name) for name in ("exists", "lexists", "isdir", "isfile"))):
            patches.wrap(module, name, self._check)
            _pickle_by_name(getattr(module, name), module.__name__, name)
        for owner, name in ((glob, "glob"), *((pathlib.Path, name) for name in ("exists", "is_dir", "is_file"))):
            patches.wrap(owner, name, self._check)
        for name in ("iterdir", "glob", "rglob"):
            patches.wrap(pathlib.Path, name, self._list)

    def recall(self, former: Collection[str]) -> None:
        self._former = set(former)
        self._sites.update(key[:DIGITS] for key in former)

    def end(self) -> None:
        self._patches.close()

    def _check(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        found, site = plain(*arguments, **named), self._site()
        return type(found)() if site and self._hides(site, arguments, bool(found)) else found

    def _list(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        entries, site = plain(*arguments, **named), self._site()
        return self._entries(site, arguments, iter(entries)) if site else entries

    def _entries(self, site: _Site, arguments: tuple[Any, ...], entries: Iterator[Any]) -> Iterator[Any]:
        first = next(entries, None)
        if not self._hides(site, arguments, first is not None) and first is not None:
            yield first
            yield from entries

    def _site(self) -> _Site | None:
        frame: FrameType | None = sys._getframe(2)
        while frame and frame.f_code.co_filename.startswith(PATCHING):
            frame = frame.f_back
        if frame is None or os.getpid() != self._pid:
            return None
        return _site_at(frame.f_code.co_filename, frame.f_lineno)

    def _hides(self, site: _Site, arguments: tuple[Any, ...], is_found: bool) -> bool:
        outer = self._seen[-1] if self._seen and self._seen[-1][0].file == site.file else None
        is_followed = site.key in self._sites or outer if is_found else self._misses[site.key] < PATHS_MAX
        if not (is_followed and self._patches.active and arguments and all(isinstance(each, (str, os.PathLike)) for each in arguments)):
            return False
        path = os.path.join(*map(os.fsdecode, arguments))
        if "\0" in path or is_scratch(os.path.abspath(path)):
            return False
        key = site.key + _digest(os.path.realpath(path))
        if not is_found:
            self._sites.add(site.key)
            self._misses[site.key] += 1
            self.absent.add(key)
            return False
        self.absent.discard(key)  # the script has waited for it
        is_within = outer is not None and outer[1][DIGITS:] == key[DIGITS:] and _refuses_within(outer[0], site)
        if key not in self._former and not is_within:
            return False
        if is_within or self._host.has(f"stumbled {key}") or _refuses(site):
            self._say(f"{_named(site)} looks for {path}, which is this run's own output, so new processes do not find it there")
            return True
        self._seen.append((site, key))
        return False

    def stumbled(self, error: BaseException | None) -> str | None:
        """The script has ended before its training. Returns the line that may be why; later processes hide the output from it."""
        raised_in = {frame.f_code.co_filename for frame, _ in traceback.walk_tb(error.__traceback__)} if error else set()
        for site, key in reversed(self._seen):
            if site.file in raised_in if error else not is_installed(site.file):
                self._host.note(f"stumbled {key}")
                return _named(site) if self._host.has(f"stumbled {key}") else None
        return None


@functools.lru_cache(maxsize=None)
def _site_at(file: str, line: int) -> _Site | None:
    """It is known by its text, which outlasts an edit of other lines."""
    if file.startswith((PACKAGE, "<")) or (file.startswith(STANDARD_LIBRARY) and "-packages/" not in file):
        return None
    return _Site(file, line, _digest(os.path.basename(file) + linecache.getline(file, line).strip()))


@functools.lru_cache(maxsize=None)
def _refuses(site: _Site) -> bool:
    return refusals.refuses("".join(linecache.getlines(site.file)), site.line)


@functools.lru_cache(maxsize=None)
def _refuses_within(outer: _Site, site: _Site) -> bool:
    return refusals.refuses_within("".join(linecache.getlines(site.file)), outer.line, site.line)


def _digest(text: str) -> str:
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:DIGITS]


def _named(site: _Site) -> str:
    return f"line {site.line} of {os.path.basename(site.file)}"


def _pickle_by_name(wrapper: Any, module: str, name: str) -> None:
    """For `pool.map(os.path.exists, paths)`. The plain function is from another module, where pickle would look the wrapper up."""
    wrapper.__module__, wrapper.__reduce_ex__ = module, lambda _: name
