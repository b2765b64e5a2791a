"""Tells which of many dicts have changed, without a look at their entries.

Up to 3.12, CPython gives a dict a new version with each change (PEP 509). NumPy reads the versions of all dicts in one call.
Later releases have none, but most dicts of a model are empty, and for those the number of entries serves as well.
"""

from __future__ import annotations

import collections
import ctypes
import functools
import sys
from typing import Any

WORD_BYTES = 8
SIZE_OFFSET = object.__basicsize__
VERSION_OFFSET = SIZE_OFFSET + WORD_BYTES


def has_version(container: Any) -> bool:
    """Whether `DictVersions` shows the next change. That of an OrderedDict's order leaves its version as it was."""
    kind = type(container)
    if not _is_readable() or not (kind is dict or kind is collections.OrderedDict):
        return False
    return (kind is dict or len(container) < 2) if _works() else not container


class DictVersions:
    """dicts: each `has_version`"""

    def __init__(self, dicts: list[Any]) -> None:
        self._dicts = list(dicts)  # keeps their memory allocated
        if dicts:
            offset = VERSION_OFFSET if _works() else SIZE_OFFSET
            numpy, addresses = sys.modules["numpy"], [id(each) + offset for each in dicts]
            lowest = min(addresses)
            span = (ctypes.c_char * (max(addresses) - lowest + WORD_BYTES)).from_address(lowest)
            self._words = numpy.frombuffer(span, numpy.uint64)  # only those at `_places` may be read
            self._places = (numpy.array(addresses) - lowest) // WORD_BYTES
            self._versions = self._words[self._places]

    def __reduce__(self) -> Any:
        raise TypeError("the versions of dicts belong to their process")

    def take_changed(self) -> list[int]:
        """The positions of the dicts that have changed since the last call."""
        if not self._dicts:
            return []
        before, self._versions = self._versions, self._words[self._places]
        return [] if before.tobytes() == self._versions.tobytes() else list((before != self._versions).nonzero()[0].tolist())


def _works() -> bool:
    """From 3.13 on, an attribute can be assigned past its object's dict."""
    return sys.version_info < (3, 13)


@functools.lru_cache(maxsize=None)
def _is_readable() -> bool:
    """PyTorch has imported NumPy, if that is installed."""
    if sys.implementation.name != "cpython" or sys.maxsize <= 1 << 32 or not sys.modules.get("numpy"):
        return False
    return all(ctypes.c_ssize_t.from_address(id(each) + SIZE_OFFSET).value == len(each) for each in ({}, dict.fromkeys("abc")))
