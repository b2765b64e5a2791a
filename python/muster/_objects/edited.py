"""What an edit of the script means for the saved values of its own objects."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from .._state.hyperparameters import is_clock
from .nodes import Attributes, Node
from .sweep import Slot

NAME = re.compile(r"\w+")


def first_values(nodes: Mapping[str, Node], slots: Iterable[Slot]) -> dict[Slot, float]:
    """Returns the first values of the changed state slots that may be settings: real numbers, such as a decaying rate."""
    holders = ((path, key, nodes.get(path)) for path, key in slots)
    values = {(path, key): node.base.get(key) for path, key, node in holders if isinstance(node, Attributes)}
    return {slot: each for slot, each in values.items() if type(each) is float and not is_clock(each)}


def overruled(then: Mapping[Any, float], now: Mapping[Any, float]) -> list[str]:
    """Returns a line for each state slot that begins with another value now, and gets its saved value all the same."""
    return [
        f"`{_shown(slot)}` now begins with {now[slot]:.6g} instead of {first:.6g}, but keeps its saved value, because training has changed it"
        for slot, first in then.items()
        if repr(now.get(slot, first)) != repr(first)
    ]


def _shown(slot: Slot) -> str:
    return re.sub(r"^(__main__|<>)\.|[<>]", "", f"{slot[0]}{slot[1]}")


def new_names(saved: Collection[str], paths: Collection[str]) -> dict[str, str]:
    """Returns the name that a class or a variable has now, by its former name, where only one name leads to all its saved paths.

    saved: the paths of the nodes that have saved values
    paths: of all nodes now"""
    lost, unused = [each for each in saved if each not in paths], set(paths) - set(saved)
    current_names = {name for path in paths for name in NAME.findall(path)}
    renames = {}
    for name in sorted({name for path in lost for name in NAME.findall(path)} - current_names):
        its_paths = [path for path in lost if name in NAME.findall(path)]
        pattern = re.compile(r"(\w+)".join(map(re.escape, re.split(rf"\b{name}\b", its_paths[0]))))
        offered = {match.group(1) for match in map(pattern.fullmatch, unused) if match}
        fitting = [each for each in offered if all(renamed(path, {name: each}) in unused for path in its_paths)]
        renames.update({name: fitting[0]} if len(fitting) == 1 else {})
    return renames


def renamed(path: str, names: Mapping[str, str]) -> str:
    return NAME.sub(lambda match: names.get(match.group(), match.group()), path) if names else path
