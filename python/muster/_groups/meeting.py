"""Lets the ranks' hosts agree on a few numbers while their GPUs work.

The result of a collective on NCCL can be read only once the GPU has run out of work, so these meetings take place at the store.
"""

from __future__ import annotations

import secrets
import struct
from collections.abc import Sequence
from typing import Any

import torch.distributed as dist

from .reductions import highest
from .transfer import there

KEYS = ("numbers", "count", "result")


class Meeting:
    """All ranks call `highest` together."""

    def __init__(self) -> None:
        self._prefix = ""
        self._meetings = 0

    def highest(self, numbers: Sequence[int]) -> list[int]:
        """The maximum at each position. The first call is a collective in any case."""
        if not dist.is_initialized() or dist.get_world_size() == 1:
            return [int(number) for number in numbers]
        group: Any = dist.group.WORLD
        if there().type != "cuda" or not hasattr(group, "get_group_store"):
            return highest(numbers)
        if not self._prefix:  # an earlier process of this rank's command may have used the same store
            token, *maxima = highest([secrets.randbits(62), *numbers])
            self._prefix = f"muster/meeting/{token:x}"
            return maxima
        return self._at(group.get_group_store(), numbers)

    def _at(self, store: Any, numbers: Sequence[int]) -> list[int]:
        self._meetings += 1
        row, (offers, count, result) = struct.Struct(f"<{len(numbers)}q"), self._keys(self._meetings)
        store.append(offers, row.pack(*numbers))
        if store.add(count, 1) == dist.get_world_size():  # the last rank has seen all others leave the former meeting
            store.set(result, row.pack(*map(max, zip(*row.iter_unpack(store.get(offers))))))
            for key in self._keys(self._meetings - 1):
                store.delete_key(key)
        return list(row.unpack(store.get(result)))

    def _keys(self, number: int) -> list[str]:
        return [f"{self._prefix}/{number}/{name}" for name in KEYS]
