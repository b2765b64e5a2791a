"""The script, the user's modules and configuration files as they were when the run began. The user may edit them meanwhile."""

from __future__ import annotations

import collections
import importlib.machinery
import importlib.util
import linecache
import os
import pickle
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .._before_script import muster_reads
from .._objects.ownership import is_installed
from .._patching import Patches
from .host import HostNotes
from .paths import is_scratch

PACKED_BYTES_MAX = 4 << 20  # for other hosts; with the recorded collectives, the sources have to fit into a value of the store
SETTINGS = (".json", ".yaml", ".yml", ".toml", ".ini", ".cfg", ".conf", ".gin", ".env")
SETTINGS_MAX, SETTINGS_BYTES_MAX = 64, 256 << 10
READS_MAX = 8  # reads of one file; a script that reads it more often waits for it to change


class Sources:
    """Acts on imports from its construction until `end`.

    repeats: the ranks have run the script before, and this process takes their sources
    packed: the sources from another process, which may be on another host
    """

    def __init__(self, host: HostNotes, repeats: bool, packed: bytes, say: Callable[[str], None]) -> None:
        self._host, self._repeats, self._say = host, repeats, say
        self._read: dict[str, bytes] = {}
        self._settings_read: collections.Counter[str] = collections.Counter()
        self._given: dict[str, bytes] = pickle.loads(zlib.decompress(packed)) if packed else {}
        self._patches = Patches()
        self._patches.wrap(importlib.machinery.SourceFileLoader, "get_code", self._get_code)

    def end(self) -> None:
        self._patches.close()

    def read(self, path: str) -> bytes:
        """The source that this process runs."""
        now = Path(path).read_bytes()
        is_first = path not in self._read  # else the script has written the module, and reloads it
        former = self._given.get(path, self._host.noted(f"source {path}")) if self._repeats and is_first else None
        self._read[path] = source = now if former is None else former
        _got(path, source)
        if is_first:
            self._host.note(f"source {path}", source)
        if source != now:
            linecache.cache[path] = len(source), None, importlib.util.decode_source(source).splitlines(True), path
            self._say_changed(path)
        return source

    def settings(self, path: str, is_kept: bool) -> bytes | None:
        """What a configuration file that the script opens contained for the ranks; None if the script is to read the file itself.

        is_kept: false if this process has all effects of the script, which may write the file again"""
        is_counted = path in self._settings_read or len(self._settings_read) < SETTINGS_MAX
        if not is_counted or is_installed(path) or not os.path.isfile(path) or os.path.getsize(path) > SETTINGS_BYTES_MAX:
            return None
        self._settings_read[path] += 1
        now = Path(path).read_bytes()
        former = self._given.get(path, self._host.noted(f"source {path}")) if self._repeats else None
        if former not in (None, now) and not is_kept:
            self._say(f"{path} has changed since the run began, and new processes read it as it is now")
            former = None
        self._read[path] = now if former is None else former
        self._host.note(f"source {path}", self._read[path])
        if former in (None, now) or self._settings_read[path] > READS_MAX:
            return None
        self._say_changed(path)
        _got(path, former)
        return former

    def _say_changed(self, path: str) -> None:
        self._say(f"{path} has changed since the run began, and new processes take it as it was; muster reload applies the change")

    def packed(self) -> bytes:
        """Returns the compressed sources, or no bytes if they are too large."""
        packed = zlib.compress(pickle.dumps(self._read), 1)
        if len(packed) <= PACKED_BYTES_MAX:
            return packed
        size = f"over {PACKED_BYTES_MAX >> 20} MiB when compressed"
        self._say(f"a new host reads the script's code and configuration files as they are then, since they take {size}; do not edit them")
        return b""

    def _get_code(self, plain: Callable[..., Any], loader: Any, name: str) -> Any:
        path = loader.path
        if is_installed(path) or is_scratch(path):
            return plain(loader, name)
        source = self.read(path)
        return plain(loader, name) if source == Path(path).read_bytes() else loader.source_to_code(source, path)


def _got(path: str, content: bytes) -> None:
    """An edit that the script does not get is no change of the job."""
    reads = muster_reads.current()
    if reads:
        reads.got(path, content)
