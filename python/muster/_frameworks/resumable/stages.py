"""A script that trains in stages has several wrapped loops, one after another.

The code between two stages runs again at a resume, and needs the weights of the stage before: it may save those weights, or derive a
teacher from them. So the end of each stage is copied, and all later snapshots carry that copy.
"""

from __future__ import annotations

import io
import weakref
from collections.abc import Callable, Collection, Sequence
from types import FrameType
from typing import Any

import torch
import torch.distributed as dist

from ..._objects.nodes import attributes_of
from ..._tensors.memory import view_of
from ...adapters._snapshots import Snapshots
from ...adapters._which_training import Call
from . import variables

BYTES_MAX = 512 << 20  # of all ended stages of a rank. Every loop's end is copied, also if no stage follows
TOO_LARGE = f"it follows another loop, and Muster keeps only {BYTES_MAX >> 20} MiB of each rank's ended loops"

_optimizers: weakref.WeakSet[Any] = weakref.WeakSet()  # of all ended loops


def outlived(frame: FrameType) -> set[str]:
    """Returns the variables with an optimizer or a schedule of an ended loop that are not read again. A script that skips a finished
    stage by itself lacks them, so they are no part of a later stage."""
    ended, found = set(map(id, _optimizers)), variables.read(frame)
    names = {name for name, each in found.items() if ended & {id(each), id((attributes_of(each) or {}).get("optimizer"))}} if ended else set()
    return names and names - variables.live(frame).keys()


class Ended:
    """The loops that have ended in this process. It holds no model, which the script may want to delete.

    step: the last step of the last loop
    states: the state at the end of each loop
    problem: why no further loop can have snapshots; a phrase that follows "because"
    """

    def __init__(
        self, snapshots: Snapshots, step: int, states: Sequence[torch.Tensor], optimizers: Collection[Any], problem: str = ""
    ) -> None:
        self.snapshots, self.step, self.states, self.problem = snapshots, step, list(states), problem
        self._optimizers, self._call, self._group = weakref.WeakSet(optimizers), snapshots.stages[-1][1], _group()
        _optimizers.update(optimizers)

    def is_next_epoch(self, optimizers: Collection[Any]) -> bool:
        """Whether the loop that begins now repeats the last loop, within a loop over epochs that is not wrapped."""
        return Call.here().offsets == self._call.offsets and all(each in self._optimizers for each in optimizers)

    def has_same_group(self) -> bool:
        return self._group() is _group()()


def _group() -> Callable[[], Any]:
    return weakref.ref(dist.group.WORLD) if dist.is_initialized() else lambda: None


def packed(state: Any) -> torch.Tensor:
    file = io.BytesIO()
    torch.serialization.save(state, file)
    return torch.frombuffer(bytearray(file.getbuffer()), dtype=torch.uint8)


def unpacked(content: torch.Tensor, snapshots: Snapshots) -> Any:
    return torch.serialization.load(io.BytesIO(view_of(content)), weights_only=False, map_location=snapshots.placed)
