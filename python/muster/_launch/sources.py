"""The script, the user's modules and configuration files as they were when the run began. The user may edit them meanwhile."""

from __future__ import annotations

import collections
import contextlib
import importlib.machinery
import importlib.util
import linecache
import os
import pickle
import zlib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from .._before_script import muster_reads
from .._groups import signing
from .._objects.ownership import is_installed
from .._patching import Patches
from .host import HostNotes
from .paths import is_scratch

PACKED_BYTES_MAX = 4 << 20  # for other hosts; with the recorded collectives, the sources have to fit into a value of the store
SETTINGS = (".json", ".yaml", ".yml", ".toml", ".ini", ".cfg", ".conf", ".gin", ".env")
SETTINGS_MAX, SETTINGS_BYTES_MAX = 64, 256 << 10
READS_MAX = 8  # reads of one file; a script that reads it more often waits for it to change
PATHS = "source paths"  # the subject of a note that lists the files of the notes "source PATH"


def pack_edited(host: HostNotes, with_settings: bool) -> bytes:
    """Returns the signed former contents of the files that this host reads as they were; no bytes if no file has been edited.
    An unchanged file is left out, because another host may have its own file under that path."""
    edited = {}
    for path in map(os.fsdecode, set((host.noted(PATHS) or b"").split(b"\0")[:-1])):
        former = host.noted(f"source {path}")
        if former is not None and (not path.endswith(SETTINGS) or (with_settings and not host.has(f"rewritten {path}"))):
            with contextlib.suppress(OSError):
                if os.path.getsize(path) != len(former) or Path(path).read_bytes() != former:
                    edited[path] = former
    packed = zlib.compress(pickle.dumps(edited), 1)
    return signing.sign(packed) if edited and len(packed) <= PACKED_BYTES_MAX else b""


def unpack_edited(signed: bytes, with_settings: bool) -> dict[str, bytes]:
    """The inverse of `pack_edited`."""
    edited = pickle.loads(zlib.decompress(signing.verify(signed))) if signed else {}
    return {path: former for path, former in edited.items() if with_settings or not path.endswith(SETTINGS)}


class Sources:
    """Acts on imports from its construction until `end`.

    repeats: the ranks have run the script before, and this process takes their sources
    packed: the sources from another process, which may be on another host
    edited: the former contents of files, as the ranks of another host read them in this generation
    """

    def __init__(
        self, host: HostNotes, repeats: bool, packed: bytes, say: Callable[[str], None], edited: Mapping[str, bytes] | None = None
    ) -> None:
        self._host, self._repeats, self._say, self._edited = host, repeats, say, edited or {}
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
        former = self._former(path) if is_first else None
        self._read[path] = source = now if former is None else former
        _got(path, source)
        if is_first:
            self._note(path)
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
        former = self._former(path)
        if former not in (None, now) and not (is_kept or path in self._edited):
            self._say(f"{path} has changed since the run began, and new processes read it as it is now")
            former = None
        self._read[path] = now if former is None else former
        self._note(path)
        if former in (None, now) or self._settings_read[path] > READS_MAX:
            return None
        self._say_changed(path)
        _got(path, former)
        return former

    def _former(self, path: str) -> bytes | None:
        own = self._given.get(path, self._host.noted(f"source {path}")) if self._repeats else None
        return self._edited.get(path) if own is None else own

    def _note(self, path: str) -> None:
        if not self._host.has(f"source {path}"):
            self._host.append(PATHS, os.fsencode(path) + b"\0")
        self._host.note(f"source {path}", self._read[path])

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
