"""The order of the lists that a stream or a sampler holds, such as its files or indices.

A constructor may have shuffled them without a seed, before Muster could replay a seed, and a folder is listed in another order on
another host. A new process therefore sorts its own lists into the order of the first time.
"""

from __future__ import annotations

import array
import os
import sys
import zlib
from collections.abc import Iterator
from typing import Any, Dict, Tuple

import torch
from torch.utils.data import DataLoader, IterableDataset, Sampler

from .marks import marks_of

ITEMS_MAX = 1 << 14  # of a list, since each item takes two bytes of the position
PROBES = 32
DEPTH_MAX = 4

Orders = Dict[str, Tuple[int, bytes]]  # by path: a checksum of the sorted items, and the index of each sorted item in the list


def orders_of(loader: Any) -> Orders:
    """Lists that are sorted need no record."""
    orders = {}
    for path, held, siblings in _lists(loader):
        items = _items(held)
        places = _sorting(items)
        checksum = None if places == sorted(places) else _checksum(items, siblings)
        if checksum is not None:
            orders[path] = checksum, array.array("H", places).tobytes()
    return orders


def reorder(loader: Any, orders: Orders) -> None:
    """Changes the lists in place. A list with other items stays as it is."""
    for path, held, siblings in _lists(loader) if orders else ():
        items = _items(held) if path in orders else []
        if items and _checksum(items, siblings) == orders[path][0]:
            wanted = [source for _, source in sorted(zip(array.array("H", orders[path][1]), _sorting(items)))]
            if wanted != sorted(wanted):
                held[:] = [held[source] for source in wanted] if isinstance(held, list) else held[wanted]


def _sorting(items: list[Any]) -> list[int]:
    return sorted(range(len(items)), key=items.__getitem__)


def _lists(part: Any, path: str = "", depth: int = 0) -> Iterator[tuple[str, Any, list[Any]]]:
    """Yields each sequence with its path, and with all sequences of the same object."""
    attributes = getattr(part, "__dict__", {}) if depth < DEPTH_MAX else {}
    sequences = {name: value for name, value in attributes.items() if _is_sequence(value)}
    for name, value in attributes.items():
        if _is_part(value):
            yield from _lists(value, f"{path}{name}.", depth + 1)
        elif type(value) is list and value and _is_part(value[0]):  # the stages of a pipeline
            for number, stage in enumerate(value):
                yield from _lists(stage, f"{path}{name}.{number}.", depth + 1)
        elif name in sequences:
            yield path + name, value, list(sequences.values())


def _is_sequence(value: Any) -> bool:
    numpy = sys.modules.get("numpy")
    return type(value) in (list, tuple) or (issubclass(type(value), (torch.Tensor, numpy.ndarray if numpy else ())) and value.ndim > 0)


def _is_part(value: Any) -> bool:
    return any(kind in type(value).__mro__ for kind in (IterableDataset, Sampler, DataLoader))


def _items(held: Any) -> list[Any]:
    """Empty unless the sequence can be reordered, and all its items are whole numbers or all are names."""
    if len(held) > ITEMS_MAX or isinstance(held, tuple) or getattr(held, "ndim", 1) > 1:
        return []
    items = held if isinstance(held, list) else held.tolist()
    if all(type(each) is int for each in items):
        return items
    return [str(each) for each in items] if all(isinstance(each, (str, os.PathLike)) for each in items) else []


def _checksum(items: list[Any], siblings: list[Any]) -> int | None:
    """A sequence of the same length may have been shuffled together with the items, as targets are with their files. If that sequence
    cannot be reordered too, it must have its order of the first time. Returns None if its items cannot be told apart."""
    parallel = [each for each in siblings if len(each) == len(items) and not _items(each)]
    probes = [[marks_of((each[at],)) for at in range(0, len(each), len(each) // PROBES + 1)] for each in parallel]
    return zlib.crc32(ascii((sorted(items), probes)).encode()) if all(len(set(each)) > 1 for each in probes) else None
