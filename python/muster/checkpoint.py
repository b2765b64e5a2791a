"""Checkpoints of scripts that are restarted as a whole: in the memory of the host, from which the next
start goes on, and on storage.

    objects = {"model": model, "optimizer": optimizer}
    saved = muster.checkpoint.load(into=objects)
    for step in range(saved.step if saved else 0, steps):
        ...
        if (step + 1) % 100 == 0:
            muster.checkpoint.save(step + 1, objects)

Functions that `muster.elastic` calls need none of it: what `run.restore` was given is saved by itself.
"""

from __future__ import annotations

import sys
import typing

from ._agent import script
from ._saving.files import Files
from ._saving.hoststates import HostStates
from ._state import validation

_place = None


class Saved(typing.NamedTuple):
    """step: the last one in the state"""

    step: int
    state: typing.Dict[str, typing.Any]


def save(step: int, state: typing.Mapping[str, typing.Any], durable: bool = True) -> None:
    """Called by all ranks with the same step, after its update. Returns once the state is copied; the
    rest is done beside the training. A state that cannot be saved is told on stderr, and training goes
    on with the one before.

    state: by name, objects with `state_dict`, or what that returns; all ranks hold the same, or each
        its parts: DTensors, as FSDP has them, or `muster.Part`
    durable: it also goes to storage; the next save waits until it is there
    """
    _where().save(step, state, durable)


def load(into: typing.Optional[typing.Mapping[str, typing.Any]] = None) -> typing.Optional[Saved]:
    """The newest that all ranks can have, from the memory of a host or from storage; None: there is none.
    Called by all ranks, after `init_process_group`.

    into: what takes the state, by the names it was saved with: objects with `load_state_dict`. Needed
        where each rank holds parts, for they say which ones; how many ranks there were does not matter

    An object that the state lacks starts fresh. Any other mismatch ends the process with exit code 93, as do
    checkpoints of which none can be read.
    """
    try:
        found = _where().load(into)
    except validation.StateError as error:
        validation.warn(f"muster.checkpoint.load: {error}")
        sys.exit(validation.NEVER_RESTART)
    return found and Saved(*found)


def _where():
    if script.in_groups():
        raise RuntimeError("under muster.elastic states are saved by themselves: see run.restore")
    global _place
    _place = _place or (HostStates(script.connected()) if script.started_by_muster() else Files())
    return _place
