"""Compares lists by the identity of their entries, without touching the entries."""

from __future__ import annotations

import ctypes
import sys
from operator import is_
from typing import Any

FEW = 64  # entries, which are compared faster one by one
POINTER_BYTES = ctypes.sizeof(ctypes.c_void_p)
ITEMS_OFFSET = object.__basicsize__ + POINTER_BYTES  # of `ob_item`, on which CPython's macro PyList_GET_ITEM relies too
IS_CPYTHON = sys.implementation.name == "cpython"


def are_same(one: list[Any], other: list[Any]) -> bool:
    """No other thread may change either list."""
    if len(one) != len(other):
        return False
    if len(one) >= FEW and IS_CPYTHON and type(one) is type(other) is list:
        return _addresses(one) == _addresses(other)
    return all(map(is_, one, other))


def _addresses(entries: list[Any]) -> bytes:
    return ctypes.string_at(ctypes.c_void_p.from_address(id(entries) + ITEMS_OFFSET), len(entries) * POINTER_BYTES)
