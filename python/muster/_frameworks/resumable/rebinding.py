"""Gives a loop's generator the restored values of the variables that it was called with.

The code before an inner loop runs again at a resume, so `log_every(loader, meters)` holds new, empty meters, while the variable
`meters` gets the restored ones.
"""

from __future__ import annotations

import gc
import types
from collections.abc import Mapping
from typing import Any

import torch

from ..._objects.nodes import attributes_of
from ..._objects.ownership import PLAIN, comes_from, is_iterator, is_scripts
from . import variables

OBJECTS_MAX = 256


def rebind(items: Any, restored: Mapping[int, Any]) -> None:
    """items: what a loop iterates over
    restored: by the address of the value that it replaces"""
    waiting, seen = [items], {id(items)}
    for holder in waiting:
        frame = holder.gi_frame if type(holder) is types.GeneratorType else None
        fields = variables.read(frame) if frame else _fields_of(holder)
        replaced = {name: restored[id(each)] for name, each in fields.items() if id(each) in restored}
        if frame and replaced:
            variables.assign(frame, replaced)
        else:
            fields.update(replaced)
        parts = [each for name, each in fields.items() if name not in replaced]
        parts += gc.get_referents(holder) if _is_built_in_iterator(holder) else ()
        new = {id(each): each for each in parts if type(each) not in PLAIN and id(each) not in seen and len(seen) < OBJECTS_MAX}
        seen.update(new)
        waiting += new.values()


def _fields_of(holder: Any) -> dict[str, Any]:
    kind = type(holder)
    is_entered = (is_scripts(kind.__module__) and not issubclass(kind, torch.nn.Module)) or comes_from(kind, "tqdm.")
    return (attributes_of(holder) or {}) if is_entered else {}


def _is_built_in_iterator(value: Any) -> bool:
    """`zip` holds its iterators in a tuple."""
    kind = type(value)
    return (kind is tuple and len(value) < OBJECTS_MAX) or (is_iterator(kind) and kind.__module__ in ("builtins", "itertools"))
