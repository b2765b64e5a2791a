"""Large values in a rank's records, such as a pickled replay buffer. All versions of a value share their unchanged chunks, so a
step reads the value but copies only what has changed."""

from __future__ import annotations

import contextlib
import hashlib
import io
import mmap
import os
import pickle
import tempfile
import weakref
from collections.abc import Iterable, Iterator
from typing import Any, Union

from .chunk_files import ChunkFiles, fits_in_memory

LARGE_BYTES = 4 << 20
CHUNK_BYTES = 1 << 20  # stays in the CPU's cache between being read and compared
UNCHECKED_CHUNKS = 32  # that a rank takes without a look at the available memory


class LargeValue:
    """Holds its chunks as long as it lives.

    names: of the chunks, in order"""

    def __init__(self, files: ChunkFiles, names: tuple[str, ...], size: int) -> None:
        self._files, self.names, self._size = files, names, size

    def __len__(self) -> int:
        return self._size

    def __eq__(self, other: object) -> bool:
        return isinstance(other, LargeValue) and self.names == other.names

    def __hash__(self) -> int:
        return hash(self.names)

    def __bytes__(self) -> bytes:
        return b"".join(self.chunks())

    def chunks(self) -> Iterator[bytes]:
        """Raises OSError unless it is complete."""
        for name in self.names:
            yield self._files.read(name)

    def is_complete(self) -> bool:
        """False after shared memory was emptied."""
        return all(map(self._files.has, self.names))


Value = Union[bytes, LargeValue]


class LargeValues:
    """The large values of this process. The arguments are those of `ChunkFiles`.

    newest: by the name of the object, the version with which the next one is compared"""

    def __init__(self, shared: str, disk: str | None) -> None:
        self.files, self._disk = ChunkFiles(shared, disk), disk
        self.newest: dict[str, LargeValue] = {}
        self._joined_on_disk: weakref.WeakSet[mmap.mmap] = weakref.WeakSet()
        self._live: weakref.WeakValueDictionary[int, LargeValue] = weakref.WeakValueDictionary()

    def value(self, names: Iterable[str], size: int) -> LargeValue:
        value = LargeValue(self.files, tuple(names), size)
        self._live[id(value)] = value
        return value

    def store(self, content: bytes | memoryview) -> Value:
        """In chunks if it is large."""
        writer = Writer(self)
        writer.write(content)
        return writer.finish()

    def free_unused(self) -> None:
        """Not while a `Writer` is at work."""
        self.files.keep_only({name for value in self._live.values() for name in value.names})

    def join(self, pieces: list[Value], savers: int) -> bytearray | mmap.mmap:
        """In a temporary file if memory is short. Raises OSError.

        savers: the ranks of this node that join as much at the same time"""
        size = sum(map(len, pieces))
        if size < LARGE_BYTES:
            return bytearray().join(_chunks(pieces))
        if not self._disk or size <= UNCHECKED_CHUNKS * CHUNK_BYTES or fits_in_memory(savers * size):
            memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE)  # the heap would keep it after the snapshot
            with contextlib.suppress(AttributeError, OSError):
                memory.madvise(mmap.MADV_HUGEPAGE)
            for chunk in _chunks(pieces):
                memory.write(chunk)
            return memory
        os.makedirs(self._disk, 0o700, exist_ok=True)
        with tempfile.TemporaryFile(dir=self._disk) as file:
            file.writelines(_chunks(pieces))
            file.flush()
            memory = mmap.mmap(file.fileno(), size)
        self._joined_on_disk.add(memory)
        return memory

    def keep_free_bytes(self) -> int:
        """During a snapshot: the memory that its buffers must leave for a recovery to load the values. A copy that `join` has made in
        memory holds that room by itself."""
        return sum(map(len, self._joined_on_disk))


_by_folder: weakref.WeakValueDictionary[str, LargeValues] = weakref.WeakValueDictionary()


def in_folder(shared: str, disk: str | None = None) -> LargeValues:
    """The same object for each entry into the training function, since values outlive an entry."""
    return _by_folder.setdefault(shared, LargeValues(shared, disk))


class Writer:
    """Takes a pickle piece by piece, and never holds a copy of a large one.

    name: of the object that is pickled"""

    def __init__(self, values: LargeValues, name: str = "") -> None:
        self._values, self._name = values, name
        self._pieces: list[Any] = []
        self._names: list[str] = []
        self._size = self._copied = 0

    def write(self, piece: Any) -> None:
        if type(piece) is not pickle.PickleBuffer:
            self._copied += len(piece)
        else:  # a view takes no memory, so it waits: the pickler may start again because of a cycle
            piece = piece.raw()
        self._pieces.append(piece)
        self._size += len(piece)
        if self._copied >= LARGE_BYTES:
            self._add_whole_chunks()

    def finish(self) -> Value:
        if self._size < LARGE_BYTES:
            self._values.newest.pop(self._name, None)
            return b"".join(self._pieces)
        self._add_whole_chunks()
        if self._pieces:
            self._add(b"".join(self._pieces))
        value = self._values.value(self._names, self._size)
        if self._name:
            self._values.newest[self._name] = value
        return value

    def _add_whole_chunks(self) -> None:
        if not self._names:
            self._values.free_unused()
        pieces, self._pieces, self._copied, missing = self._pieces, [], 0, CHUNK_BYTES
        for piece in pieces:
            rest = memoryview(piece)
            while len(rest) >= missing:
                self._add(b"".join([*self._pieces, rest[:missing]]) if self._pieces else rest[:missing])
                self._pieces, rest, missing = [], rest[missing:], CHUNK_BYTES
            if rest:
                self._pieces.append(bytes(rest))
                missing -= len(rest)

    def _add(self, chunk: bytes | memoryview) -> None:
        files, before, index = self._values.files, self._values.newest.get(self._name), len(self._names)
        if index and index % UNCHECKED_CHUNKS == 0:  # in a recovery, each rank loads the value beside the one that it has built
            files.spill_if_short(self._size * int(os.environ.get("LOCAL_WORLD_SIZE", "1")))
        if before and index < len(before.names) and files.equals(before.names[index], chunk):
            self._names.append(before.names[index])
        else:
            copy = bytes(chunk)  # another thread may be writing to a view
            self._names.append(_name_of(copy))
            files.add(self._names[-1], copy)


class _Reader(io.RawIOBase):
    def __init__(self, value: LargeValue) -> None:
        self._chunks, self._rest = value.chunks(), memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, target: Any) -> int:
        self._rest = self._rest or memoryview(next(self._chunks, b""))
        count = min(len(target), len(self._rest))
        target[:count], self._rest = self._rest[:count], self._rest[count:]
        return count


def loads(value: Value) -> Any:
    if isinstance(value, bytes):
        return pickle.loads(value)
    with io.BufferedReader(_Reader(value), CHUNK_BYTES) as file:
        return pickle.load(file)


def digest(value: Value) -> bytes:
    """The same for the same content, whether it is on the heap or in chunks."""
    if isinstance(value, LargeValue):
        value = "".join(value.names).encode()
    elif len(value) >= LARGE_BYTES:
        value = "".join(_name_of(memoryview(value)[at : at + CHUNK_BYTES]) for at in range(0, len(value), CHUNK_BYTES)).encode()
    return hashlib.blake2b(value, digest_size=8).digest()


def _name_of(chunk: bytes | memoryview) -> str:
    return hashlib.sha1(chunk).hexdigest()  # the fastest in the standard library that never collides by accident


def _chunks(pieces: list[Value]) -> Iterator[bytes]:
    for piece in pieces:
        yield from piece.chunks() if isinstance(piece, LargeValue) else [piece]
