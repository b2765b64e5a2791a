"""Estimates the cost of the first snapshot of a large state, so that the master can fit it into the overhead budget."""

from __future__ import annotations

from typing import Any

from .._data.run_view import RunView
from .._overhead.budget import budget
from .._tensors.memory import size_of
from .._tensors.parts import stored
from .buffers import LARGE_BYTES_MIN

STEPS = 3  # the first two warm up; without an estimate, the eighth is saved
FIRST_NS_PER_BYTE = 2.0  # mostly page faults
FIRST_NS_MAX = 1_500_000_000  # the page faults are paid once in any case, so they must not leave a run unsaved for long


class Estimate:
    """The estimate is sent once in each group."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._generation = 0
        self._due: int | None = None  # step

    def note(self, run: RunView) -> None:
        """Called at least once in each step."""
        if run.generation != self._generation:
            self._generation, self._due = run.generation, run.step + STEPS
        if self._due is None or run.step < self._due:
            return
        self._due, size = None, size_of_state(run.state)
        if size >= LARGE_BYTES_MIN:
            self._client.estimate(run.generation, first_ns(size), budget.step_ns or run.step_ns)


def first_ns(size: int) -> int:
    return min(int(size * FIRST_NS_PER_BYTE), FIRST_NS_MAX)


def size_of_state(state: Any) -> int:
    """The state's size in bytes, found without `state_dict`, which may communicate."""
    parameters = [parameter for layer in state.layers() for parameter in layer.parameters(recurse=False)]
    return sum({id(tensor): size_of(stored(tensor)) for tensor in (*parameters, *state.steady())}.values())
