"""Lets `torch.load` read a file of `torch.save` from the memory into which a rank has recalled it."""

from __future__ import annotations

import ctypes
import functools
import io
import re
import struct
import threading
import zipfile
from collections.abc import Callable
from typing import Any

import torch

from .._tensors.memory import HUGE_PAGE_BYTES, advise_huge_pages, view_of
from .capture import CAN_SKIP_DATA, FIRST

STORAGE = re.compile(r"/data/\d+$")  # the name of a record in the archive
LOCAL_HEADER = struct.Struct("<26xHH")  # of a record; it ends with the lengths of the name and the padding that follow
VIEW_BYTES_MIN = 16 << 10  # a script may keep a small tensor, such as a generator's state, and a view would keep the whole file

_loading = threading.local()


def load(content: torch.Tensor, plain: Callable[..., Any], *more: Any, **named: Any) -> Any:
    """As `plain`, which is `torch.load`, for the file with this content. A caller that asks for a mapping gets views of the content."""
    wants_views = named.get("mmap") and named.get("map_location") == "cpu"
    if CAN_SKIP_DATA or "mmap" in named:  # PyTorch's default can be configured
        named["mmap"] = False
    if wants_views:
        _offer_views()
        _loading.file = file = _Lending(content)
        try:
            loaded = plain(file, *more, **named)
        finally:
            _loading.file = None
        if not file.unread:
            return loaded
    return plain(_Copying(content), *more, **named)


class _Copying(io.RawIOBase):
    """Unlike `BytesIO`, this file does not copy its content first."""

    def __init__(self, content: torch.Tensor) -> None:
        self._content, self._at = content, 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._at = max(0, offset + (0, self._at, len(self._content))[whence])
        return self._at

    def readinto(self, room: Any) -> int:
        size = max(0, min(len(room), len(self._content) - self._at))
        if size:
            self._fill(ctypes.addressof(ctypes.c_char.from_buffer(room)), size)
        self._at += size
        return size

    def _fill(self, address: int, size: int) -> None:
        if size >= 2 * HUGE_PAGE_BYTES:
            advise_huge_pages(address, size)
        ctypes.memmove(address, self._content.data_ptr() + self._at, size)


class _Lending(_Copying):
    """Leaves the storages that PyTorch allocates untouched, so that they take no pages, and replaces each with a view.

    unread: the offsets in the file of the storages that are yet to be replaced, by their addresses"""

    def __init__(self, content: torch.Tensor) -> None:
        super().__init__(content)
        with zipfile.ZipFile(_Copying(content)) as archive:
            records = [each for each in archive.infolist() if each.file_size >= VIEW_BYTES_MIN and STORAGE.search(each.filename)]
        self._storages = {self._data_offset(each): each.file_size for each in records}
        self.unread: dict[int, int] = {}

    def _data_offset(self, record: zipfile.ZipInfo) -> int:
        lengths: tuple[int, int] = LOCAL_HEADER.unpack_from(view_of(self._content), record.header_offset)
        return record.header_offset + LOCAL_HEADER.size + sum(lengths)

    def _fill(self, address: int, size: int) -> None:
        if self._storages.get(self._at) == size:
            self.unread[address] = self._at
        else:
            super()._fill(address, size)

    def view_for(self, storage: Any) -> Any:
        """None if the storage has been read."""
        offset = self.unread.pop(storage.data_ptr(), None)
        if offset is None:
            return None
        start = self._content.storage_offset() + offset
        return self._content.untyped_storage()[start : start + storage.nbytes()]


@functools.lru_cache(maxsize=None)
def _offer_views() -> None:
    """`torch.load` asks each deserializer to put each storage on its device."""

    def restore(storage: Any, location: str) -> Any:
        file = getattr(_loading, "file", None)
        return file.view_for(storage) if file and location == "cpu" else None

    torch.serialization.register_package(FIRST - 1, lambda storage: None, restore)
