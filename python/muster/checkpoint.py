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

import os
import sys
import typing

from ._agent import script
from ._identity import check as identity
from ._snapshots import reading
from ._snapshots.files import Files
from ._snapshots.hoststates import HostStates
from ._state import validation

_place = None


class Saved(typing.NamedTuple):
    """A loaded checkpoint: its `step`, and its `state` by name."""

    step: int
    state: typing.Dict[str, typing.Any]


def save(step: int, state: typing.Mapping[str, typing.Any], durable: bool = True) -> None:
    """Save a checkpoint asynchronously, from scripts without `muster.elastic`.

    Call it on all ranks, after the step's update.

    Args:
        state: State dicts, or objects with `state_dict`, by name.
        durable: Write to storage as well as host memory.

    Note:
        The call returns once the state is copied; the next save waits until this one is written. If a save fails, the
        reason goes to stderr, training continues, and the previous checkpoint stays.

        The state is either the same on all ranks, or sharded as DTensors (FSDP) or `muster.Part`.
    """
    identity.stepped()
    _where().save(step, state, durable)


def load(into: typing.Optional[typing.Mapping[str, typing.Any]] = None) -> typing.Optional[Saved]:
    """Return the newest checkpoint as `Saved`, or `None`.

    Call it on all ranks, after `init_process_group`.

    Args:
        into: Objects to load into, by name. Required for a sharded state.

    Note:
        It reads from host memory or from storage, and the world size may differ from the one that saved.

        An object that the checkpoint lacks starts fresh. The run ends with code 93 on any other mismatch, and if
        checkpoints exist but none can be read.
    """
    try:
        found = _where().load(into)
    except validation.StateError as error:
        validation.warn(f"muster.checkpoint.load: {error}")
        sys.exit(validation.NEVER_RESTART)
    identity.check(found[0] if found else 0)
    return found and Saved(*found)


def read(run: str | os.PathLike[str], model: str | None = None, step: int | None = None) -> dict[str, typing.Any]:
    """Return the weights of one model in a run's checkpoint, for `load_state_dict` in an evaluation script.

    Args:
        run: The run's name, its folder, or its checkpoint location.
        model: As `--model` of `muster checkpoints export`, such as `"ema"`. Default: the trained model.
        step: Default: that of the newest checkpoint.

    Note:
        It works for every kind of script, also while the run trains, and needs no GPU and no process group. It needs the
        package `safetensors`, and room for the model in `$TMPDIR`. It raises `RuntimeError` with the reason if it fails.
    """
    return reading.weights(run, model, step)


def _where():
    if script.session:
        script.session.saves_by_itself()
    if script.in_groups():
        raise RuntimeError("muster.checkpoint is not available in a training that recovers in place: Muster saves its state by itself")
    global _place
    _place = _place or (HostStates() if script.started_by_muster() else Files())
    return _place
