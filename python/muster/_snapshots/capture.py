"""Turns a framework's save into references to the memory that it would have written, so that the snapshot is the only copy."""

from __future__ import annotations

import ctypes
import functools
import io
import os
import re
import shutil
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any, List

import torch

from .._patching import Patches

Content = List[torch.Tensor]  # bytes on any device; a file is their concatenation

CAN_SKIP_DATA = hasattr(torch.serialization, "skip_data")  # from PyTorch 2.5 on
RECORD = re.compile(rb"/data/(\d+)")  # in the zip header before a storage
CLASS = re.compile(rb"c([A-Za-z_][\w.]{0,200})\n([\w.]{1,200})\n")  # in a pickle of protocol 2
HEADER_BYTES_MAX = 16 << 10
PICKLE_BYTES_MAX = 16 << 20  # that are searched for classes
FIRST = -51  # PyTorch's own taggers have priorities from 10 on, and no two may be equal

_saving = threading.local()


class Capture:
    """Within this context, `torch.save` to a path in the folder leaves an empty file. Other writers work as usual.

    An error of `torch.save` is raised only by `files`, because the other ranks may wait for this rank later in the save."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._patches = Patches()
        self._archives: dict[int, _Archive] = {}  # by inode, since a framework may rename its files
        self._error: Exception | None = None

    def __enter__(self) -> Capture:  # noqa: PYI034, as Python 3.10 has no Self
        shutil.rmtree(self._folder, ignore_errors=True)
        self._folder.mkdir(parents=True)
        self._patches.wrap(torch, "save", self._save)
        self._patches.set(_saving, "is_captured", True)
        return self

    def __exit__(self, *_: object) -> None:
        self._patches.close()

    def _save(self, plain: Callable[..., None], obj: Any, f: Any, *more: Any, **named: Any) -> None:
        if not isinstance(f, (str, os.PathLike)) or self._folder not in Path(f).parents:
            plain(obj, f, *more, **named)
            return
        try:
            Path(f).parent.mkdir(parents=True, exist_ok=True)
            Path(f).write_bytes(b"")
            self._archives[os.stat(f).st_ino] = _archived(obj)
        except Exception as error:  # noqa: BLE001 - the script's `__reduce__` may raise anything
            self._error = error

    def files(self) -> dict[str, Content]:
        """Returns the files by relative path, and removes the folder. The tensors must not change until the result has been copied."""
        try:
            if self._error:
                raise self._error
            return {str(path.relative_to(self._folder)): self._content(path) for path in sorted(self._folder.rglob("*")) if path.is_file()}
        finally:
            self._archives = {}
            shutil.rmtree(self._folder, ignore_errors=True)

    def archives(self) -> dict[str, _Archive]:
        """Called before `files`. Returns the archives of `torch.save` by relative path, if PyTorch can load them without tensors."""
        inodes = {str(path.relative_to(self._folder)): path.stat().st_ino for path in self._folder.rglob("*") if CAN_SKIP_DATA}
        return {name: self._archives[inode] for name, inode in inodes.items() if inode in self._archives}

    def _content(self, path: Path) -> Content:
        status = path.stat()
        if status.st_size:
            return [torch.from_file(str(path), size=status.st_size, dtype=torch.uint8, device="cpu")]
        return self._archives[status.st_ino].content() if status.st_ino in self._archives else []


def is_under_way() -> bool:
    """Whether this thread is within a `Capture`."""
    return getattr(_saving, "is_captured", False)


def alone(tensor: torch.Tensor) -> torch.Tensor:
    """The same elements in a storage of their own extent, since `torch.save` would write all of a flat buffer. Only a
    tensor that is not contiguous is copied."""
    tensor = tensor.detach().contiguous()
    start = tensor.storage_offset() * tensor.element_size()
    return tensor.new_empty(0).set_(tensor.untyped_storage()[start : start + tensor.nbytes], 0, tensor.shape) if tensor.nbytes else tensor.clone()


def torch_saved(value: Any) -> Content:
    """The file that `torch.save` would write, without the checksums of its tensors, which `torch.load` does not read."""
    return _archived(value).content()


def _archived(value: Any) -> _Archive:
    if CAN_SKIP_DATA:
        _follow_storages()
        _saving.archive = archive = _Archive()
        try:
            with torch.serialization.skip_data():
                torch.serialization.save(value, archive)  # type: ignore[arg-type]
            if archive.is_understood():
                return archive
        except RuntimeError:  # an object pickles its tensors by itself
            pass
        finally:
            _saving.archive = None
    archive = _Archive()
    torch.serialization.save(value, archive)  # type: ignore[arg-type]
    return archive


@functools.lru_cache(maxsize=None)
def _follow_storages() -> None:
    """`torch.save` asks each tagger for the device of each storage. Muster's tagger notes the storage and gives no answer."""

    def tag(storage: Any) -> None:
        archive = getattr(_saving, "archive", None)
        if archive:
            archive.storages.setdefault(id(storage), storage)

    torch.serialization.register_package(FIRST, tag, lambda storage, location: None)


class _Archive:
    """The file object of one `torch.save`, which seeks past each storage.

    storages: in the order of their numbers in the file"""

    def __init__(self) -> None:
        self.storages: dict[int, Any] = {}
        self._written = [bytearray()]  # before, between and after the holes
        self._holes: list[tuple[int, int]] = []  # the storage's number, and its size

    def write(self, data: Any) -> int:
        self._written[-1] += data
        return len(data)

    def seek(self, size: int, whence: int) -> None:
        numbers = RECORD.findall(self._written[-1][-HEADER_BYTES_MAX:])
        if size:
            self._holes.append((int(numbers[-1]) if numbers and whence == io.SEEK_CUR else -1, size))
            self._written.append(bytearray())

    def flush(self) -> None:
        pass

    def is_understood(self) -> bool:
        """Whether each storage has a hole of its size."""
        sizes = (storage.nbytes() for storage in self.storages.values())
        return sorted(self._holes) == [(number, size) for number, size in enumerate(sizes) if size]

    def classes(self) -> set[tuple[str, str]]:
        """Returns the module and the name of each class or function in the pickle."""
        found = {(module.decode(), name.decode()) for module, name in CLASS.findall(self._written[0], 0, PICKLE_BYTES_MAX)}
        return {each for each in found if each[0] in sys.modules}

    def load_without_tensors(self) -> None:
        """The file's holes take no memory, and read as zeros."""
        file = ctypes.CDLL(None).memfd_create(b"muster-trial", 0)  # portable builds of Python lack `os.memfd_create`
        for written, (_, size) in zip(self._written, [*self._holes, (0, 0)]):
            os.write(file, written)
            os.lseek(file, size, os.SEEK_CUR)
        torch.load(f"/proc/self/fd/{file}", map_location="cpu", weights_only=False, mmap=True)

    def content(self) -> Content:
        if not self.is_understood():
            raise RuntimeError("the framework frees a tensor that it has saved before its save ends")
        storages, pieces = list(self.storages.values()), [torch.frombuffer(self._written[0], dtype=torch.uint8)]
        for (number, _), written in zip(self._holes, self._written[1:]):
            data = torch.empty(0, dtype=torch.uint8, device=storages[number].device).set_(storages[number])
            pieces += data, torch.frombuffer(written, dtype=torch.uint8)
        return pieces
