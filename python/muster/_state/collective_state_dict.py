"""Objects whose `state_dict` runs a collective. Snapshots and recoveries read a state on one rank, or after the group
has ended, so all ranks call it together at each commit and the result is kept."""

from __future__ import annotations

import contextlib
from typing import Any

from .._agent import nccl
from .._private_names.torch import COLLECTIVE_STATE_DICTS
from . import validation
from .plain import deep_copy


def collectives() -> int:
    """A number that grows with each collective of this rank, in any group."""
    count = 0
    for group in nccl.groups() if COLLECTIVE_STATE_DICTS.works else ():
        with contextlib.suppress(RuntimeError):  # a backend that does not count
            count += group._get_sequence_number_for_group()
    return count


class Cached:
    """Stands in for such an object."""

    def __init__(self, name: str, own: Any, state: Any) -> None:
        self.muster_wrapped = own
        self._name = name
        self._state = deep_copy(state)

    def state_dict(self) -> Any:
        return self._state

    def load_state_dict(self, state: Any) -> None:
        self._state = state

    def refresh(self) -> None:
        """Called by all ranks."""
        self._state = deep_copy(self.muster_wrapped.state_dict())

    def apply(self) -> None:
        """Called by all ranks: loading may run a collective too."""
        validation.load(self._name, self.muster_wrapped, deep_copy(self._state))
