"""The numbers that the script's datasets, collators and transforms count up or down while data is read, as for a curriculum.

They are recorded like the rest of the script's state, and the position in the data replays them like a random number generator.
A number that is only assigned does not count: it may say which file its process has opened.
"""

from __future__ import annotations

import dis
import functools
import inspect
from collections.abc import Collection
from typing import Any

from .graph import Graph
from .late_code import function_of, reached
from .nodes import WIRING, Attributes
from .ownership import is_scripts, is_wiring
from .sweep import Slot

READING_METHODS = ("__call__", "__getitem__", "__getitems__")
COUNTERS_MAX = 64  # since each batch reads them twice


class ReadCounters:
    """Has the methods of `random.Random` for its state."""

    def __init__(self) -> None:
        self._owners: dict[Slot, Attributes] = {}

    def find(self, graph: Graph) -> None:
        """A pass over the data may have begun already."""
        self._owners = {}
        for path, value in graph.objects.items():
            kind: type = type(value)
            names = _counted_by(kind)
            node = graph.nodes.get(f"{path}.") if names else None
            if isinstance(node, Attributes) and len(self._owners) < COUNTERS_MAX:
                self._owners.update({(f"{path}.", name): node for name in names if type(node.base.get(name)) in (int, float)})

    def __contains__(self, slot: Slot) -> bool:
        return slot in self._owners

    def __len__(self) -> int:
        return len(self._owners)

    def has_opened(self) -> bool:
        """Whether an object with a counter has got a handle since training began, such as a file in which it counts an offset."""
        nodes = self._owners.values()
        return any(is_wiring(each) and node.base.get(key) is not WIRING for node in nodes for key, each in node.read().items())

    def leave_out(self, slots: Collection[Slot]) -> None:
        self._owners = {slot: node for slot, node in self._owners.items() if slot not in slots}

    def getstate(self) -> list[tuple[Slot, Any]]:
        values = ((slot, node.read().get(slot[1])) for slot, node in self._owners.items())
        return [each for each in values if type(each[1]) in (int, float)]

    def setstate(self, state: list[tuple[Slot, Any]]) -> None:
        for slot, value in state:
            if slot in self._owners:
                self._owners[slot].write(slot[1], value)


@functools.lru_cache(maxsize=None)
def _counted_by(kind: type) -> tuple[str, ...]:
    """The attributes that the reading methods change with `+=` or `-=`. The numbers of an iterable are part of its position."""
    if not is_scripts(kind.__module__) or any("__iter__" in vars(each) for each in kind.__mro__):
        return ()
    methods = [function_of(inspect.getattr_static(kind, name, None)) for name in READING_METHODS]
    names = set()
    for code in (code for method in methods if method for code in reached(method, kind)):
        is_counted = False
        for each in dis.get_instructions(code):
            if is_counted and each.opname == "STORE_ATTR":
                names.add(each.argval)
            if each.opname not in ("SWAP", "ROT_TWO", "EXTENDED_ARG"):
                is_counted = each.opname in ("INPLACE_ADD", "INPLACE_SUBTRACT") or each.argrepr in ("+=", "-=")
    return tuple(sorted(names))
