"""The calls by which an adapter trains through the process groups of a run under `--elastic`."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Any, TypeVar

from .._agent import script
from ..run import Run
from ._which_training import Call

_T = TypeVar("_T")


def train(function: Callable[[Run], _T], plain: Callable[[], _T], **options: Any) -> _T:
    """Call `function` in each process group until it returns in one, and return its result.

    Args:
        function: Takes a `Run`, like the function of `muster.elastic`. It rebinds whatever the framework has derived from the
            rank, the world size, the device or the process group.
        plain: Trains as without Muster. It is called instead if `active` is false.
        **options: As for `attempts`.

    Note:
        The process group remains for the rest of the script. After a failure there, new processes run the script again, and
        `function` starts with the last step.
    """
    for attempt in attempts(**options):
        with attempt as run:
            result = plain() if run is None else function(run)
    return result


def attempts(
    *,
    sharded: bool = False,
    backend: str | None = None,
    cpu: bool = False,
    inputs: Mapping[str, Any] | None = None,
    reenter: bool = True,
    output_folder: str | os.PathLike[str] | None = None,
) -> Iterator[AbstractContextManager[Run | None]]:
    """Like `train`, without callbacks: yield a context for each group. It gives the `Run`, or `None` if `active` is false.

    Args:
        sharded: Set for sharded state, such as FSDP's.
        backend: Applies if the script has made no process group.
        cpu: Train on the CPU although there is a GPU.
        inputs: Datasets and settings by name, such as "the training data". Processes compare samples of their contents.
        reenter: If false, all processes are replaced after a failure, and continue from the survivors' step.
        output_folder: Tells this training from others of the same script. Default: the working folder.
    """
    if script.session is None:
        return iter([nullcontext()])
    options = sharded, backend, cpu, inputs or {}, reenter, output_folder, Call.here().turn_in_loop() if active() else ""
    found: Iterator[AbstractContextManager[Run | None]] = script.session.attempts(*options)
    return found


def active() -> bool:
    """Return whether `train` would recover in place: under `--elastic`, for the script's first training."""
    return script.session is not None and bool(script.session.is_active())


def ahead() -> bool:
    """Return whether this process is a spare that runs the script up to `train` with a stand-in rank."""
    return script.session is not None and bool(script.session.is_ahead())


def restart_as_whole(reason: str) -> None:
    """Give up recovery in place, and print one line that ends in "because" and the reason.

    Note:
        Within `train`, it restarts all processes. It stops the run if a step has been committed.
    """
    if script.session is not None:
        script.session.restart_as_whole(reason)


def first_world_size() -> int:
    """Return the world size that the script's batch size was meant for.

    Note:
        That is the size with which the run was first started, unless the script itself has read the world size.
    """
    own = script.session and script.session.own_world_size()
    return int(own or os.environ.get("MUSTER_FIRST_WORLD_SIZE") or os.environ.get("WORLD_SIZE", "1"))
