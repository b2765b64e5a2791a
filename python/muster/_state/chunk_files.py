"""Immutable chunks of bytes in files that are named by their hash: in shared memory, or on disk when memory is short.

Each holder, a process or a record file, has a folder with hard links to the chunks that it needs. The kernel thus counts the
references, also those of a process that was killed.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import weakref
from collections.abc import Collection

from .._tensors.host_memory import available_bytes
from .._tensors.tensors import SPARED_BYTES
from . import validation

FOLDER = "chunks"
PROCESS = "process-"
LOCK = "lock"


class ChunkFiles:
    """The chunks that this process holds. One that no file system takes stays on the heap.

    shared: the folder of the host's ranks
    disk: a folder that the agent removes at its end
    """

    def __init__(self, shared: str, disk: str | None) -> None:
        self._shared, self._disk = os.path.join(shared, FOLDER), disk and os.path.join(disk, FOLDER)
        self._holder = PROCESS + os.urandom(8).hex()
        self._target: str | None = self._shared  # of new chunks
        self._root_of: dict[str, str] = {}
        self._on_heap: dict[str, bytes] = {}
        self._compared = bytearray()  # reused, since fresh memory costs more than the comparison
        self._has_warned = False
        self.roots: set[str] = set()  # that have been used

    def read(self, name: str) -> bytes:
        """Raises OSError if the file was deleted."""
        if name in self._on_heap:
            return self._on_heap[name]
        with open(self._path(name), "rb", buffering=0) as file:
            return file.read()

    def has(self, name: str) -> bool:
        return name in self._on_heap or (name in self._root_of and os.path.exists(self._path(name)))

    def equals(self, name: str, content: bytes | memoryview) -> bool:
        if name in self._on_heap:
            return self._on_heap[name] == bytes(content)
        if len(self._compared) != len(content):
            self._compared = bytearray(len(content))
        try:
            with open(self._path(name), "rb", buffering=0) as file:
                return file.readinto(self._compared) == len(content) and self._compared == content and not file.read(1)
        except OSError:
            return False

    def add(self, name: str, content: bytes) -> None:
        if name in self._root_of and self.has(name):
            return
        self._root_of.pop(name, None)
        self._on_heap[name] = content
        if self._target == self._shared and _is_nearly_full(os.path.dirname(self._shared)):
            self._spill("/dev/shm is nearly full", "enlarge /dev/shm (--shm-size)")
        else:
            self._move(name)

    def spill_if_short(self, needed_bytes: int) -> None:
        """needed_bytes: of memory, which the ranks of the host must still be able to take"""
        if self._disk and self._target == self._shared and not fits_in_memory(needed_bytes):
            self._spill("the node is short of memory", "raise the memory limit")

    def _spill(self, cause: str, remedy: str) -> None:
        outcome = f"on disk ({self._disk}), which is slower" if self._disk else "only in its own memory, which is lost if it fails"
        validation.warn(f"{cause}: this rank now keeps the copy of its per-rank state {outcome}; {remedy}")
        self._target = self._disk
        for name in [*self._root_of, *self._on_heap]:
            self._move(name)

    def _move(self, name: str) -> None:
        """To where new chunks go."""
        with contextlib.suppress(OSError):
            self._on_heap[name] = self.read(name)
        self._unlink(name)
        if not self._target or name not in self._on_heap:
            return
        try:
            path = os.path.join(self._own_folder(self._target), name)
            _remove(path)
            with open(path, "xb") as file:
                file.write(self._on_heap[name])
        except OSError as problem:
            _remove(os.path.join(self._target, self._holder, name))
            if not (self._has_warned or isinstance(problem, FileNotFoundError)):  # the agent recreates a deleted folder
                self._has_warned = True
                validation.warn(f"per-rank state cannot be written to {self._target} ({problem.strerror}), and is lost if this rank fails")
        else:
            self._root_of[name] = self._target
            del self._on_heap[name]

    def keep_only(self, names: Collection[str]) -> None:
        for name in {*self._root_of, *self._on_heap}.difference(names):
            self._unlink(name)
            self._on_heap.pop(name, None)

    def link_to(self, holder: str, names: Collection[str]) -> dict[str, str]:
        """Returns the root of each chunk, for `link_from`. Raises OSError if one has no file."""
        for name in self._on_heap.keys() & names:
            self._move(name)
        roots = {name: self._root_of.get(name, self._shared) for name in names}
        for root in set(roots.values()):
            folder = os.path.join(root, holder)
            _make(folder)
            for name in roots.keys() - _listed(folder):
                if roots[name] == root:
                    _link(self._path(name), os.path.join(folder, name))
        return roots

    def link_from(self, holder: str, roots: dict[str, str]) -> None:
        """Raises OSError if the holder no longer has all of them."""
        folders = {root: self._own_folder(root) for root in set(roots.values())}
        for name, root in roots.items():
            if not self.has(name):
                _remove(os.path.join(folders[root], name))
                _link(os.path.join(root, holder, name), os.path.join(folders[root], name))
                self._root_of[name] = root

    def prune(self, holder: str, kept: dict[str, str]) -> None:
        """kept: as `link_to` has returned it"""
        for root in self.roots:
            for name in _listed(os.path.join(root, holder)):
                if kept.get(name) != root:
                    _remove(os.path.join(root, holder, name))

    def remove_dead_holders(self) -> None:
        for holder in _listed(self._shared):
            if holder.startswith(PROCESS) and holder != self._holder and not _is_locked(os.path.join(self._shared, holder, LOCK)):
                for root in filter(None, (self._disk, self._shared)):
                    shutil.rmtree(os.path.join(root, holder), ignore_errors=True)

    def _path(self, name: str) -> str:
        if name not in self._root_of:
            raise FileNotFoundError(f"chunk {name} of the per-rank state has no file")
        return f"{self._root_of[name]}/{self._holder}/{name}"

    def _unlink(self, name: str) -> None:
        if name in self._root_of:
            _remove(os.path.join(self._root_of.pop(name), self._holder, name))

    def _own_folder(self, root: str) -> str:
        folder = os.path.join(root, self._holder)
        if os.path.isdir(folder):
            return folder
        self.roots.add(root)
        if root != self._shared:
            self._own_folder(self._shared)  # its lock also covers this one
            os.makedirs(folder, 0o700, exist_ok=True)
            return folder
        unlocked = os.path.join(root, f"new-{self._holder}")
        _make(root)
        _make(unlocked)
        lock = os.open(os.path.join(unlocked, LOCK), os.O_WRONLY | os.O_CREAT, 0o600)
        weakref.finalize(self, os.close, lock).atexit = False  # type: ignore[misc]
        fcntl.lockf(lock, fcntl.LOCK_EX)  # unlike flock, it is not inherited by DataLoader workers
        os.rename(unlocked, folder)
        return folder


def fits_in_memory(size: int) -> bool:
    available = available_bytes()
    return available is None or size + SPARED_BYTES <= available


def _is_nearly_full(folder: str) -> bool:
    """DataLoader workers and NCCL need shared memory too."""
    try:
        usage = shutil.disk_usage(folder)
    except OSError:
        return False
    return usage.free < min(usage.total // 2, SPARED_BYTES)


def _is_locked(path: str) -> bool:
    try:
        with open(path, "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as problem:
        return not isinstance(problem, FileNotFoundError)
    return False


def _link(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # some network file systems have no hard links
        os.replace(shutil.copyfile(source, f"{target}.{os.getpid()}"), target)


def _listed(folder: str) -> list[str]:
    try:
        return os.listdir(folder)
    except OSError:
        return []


def _make(folder: str) -> None:
    with contextlib.suppress(FileExistsError):
        os.mkdir(folder, 0o700)


def _remove(path: str) -> None:
    with contextlib.suppress(OSError):
        os.unlink(path)
