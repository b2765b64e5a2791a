"""The script and the user's modules as they were when the run began. They may be edited for the next experiment meanwhile."""

from __future__ import annotations

import importlib.machinery
import importlib.util
import linecache
import pickle
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .._patching import Patches
from .._walk.ownership import is_installed
from .files import is_scratch
from .host import HostNotes

PACKED_BYTES_MAX = 400_000  # for other hosts


class Sources:
    """Acts on imports from its construction until `end`.

    repeats: the ranks have run the script before, and this process takes their sources
    packed: those from another process, which may be on another host
    """

    def __init__(self, host: HostNotes, repeats: bool, packed: bytes, say: Callable[[str], None]) -> None:
        self._host, self._repeats, self._say = host, repeats, say
        self._read: dict[str, bytes] = {}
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
        if is_first:
            self._host.note(f"source {path}", source)
        if source != now:
            linecache.cache[path] = len(source), None, importlib.util.decode_source(source).splitlines(True), path
            self._say(f"{path} has changed since the run began, and new processes run it as it was; muster reload applies the change")
        return source

    def packed(self) -> bytes:
        """Empty if they are too large."""
        packed = zlib.compress(pickle.dumps(self._read), 1)
        return packed if len(packed) <= PACKED_BYTES_MAX else b""

    def _get_code(self, plain: Callable[..., Any], loader: Any, name: str) -> Any:
        path = loader.path
        if is_installed(path) or is_scratch(path):
            return plain(loader, name)
        source = self.read(path)
        return plain(loader, name) if source == Path(path).read_bytes() else loader.source_to_code(source, path)
