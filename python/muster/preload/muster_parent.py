"""The parent of ranks: imports the modules that the ranks will import, then forks a rank at each command."""

from __future__ import annotations

import gc
import os
import sys

import muster_newborn
import muster_startup
from muster_frames import Link
from muster_loading import Loading
from muster_spare import Spare

HAS_STARTED = muster_startup.announce()  # now, so that `sitecustomize` withdraws the modules that this needs

spare: Spare | None = None  # set in a forked process that is a spare


def serve(place: str, folder: str) -> None:
    """Returns in each rank, and never in the parent itself, which would run the script otherwise."""
    problem: BaseException | None
    try:
        os.environ.pop("MUSTER_ROOM", None)
        link = Link(place)
        link.send("parent", str(os.getpid()))
        problem = _serve(link, place, folder)
    except BaseException:  # noqa: BLE001  # also an interrupt
        sys.excepthook(*sys.exc_info())
        os._exit(1)
    if problem:
        raise problem  # from the user's `sitecustomize`: Python prints the error, or takes the module for absent


def _serve(link: Link, place: str, folder: str) -> BaseException | None:
    global spare
    own, doubts, watched, excluded, names, program, changes = link.receive()
    if not HAS_STARTED:
        _end(link, "unsafe", "sitecustomize runs before this Python counts as started")
    loading = Loading(folder, own, excluded.split(), watched.split(), changes.splitlines())
    if doubts:
        loading.on_unsafe = lambda: link.send("doubt")
    before = dict(os.environ)
    problem = loading.load(program, names.split())
    printed, changed = _report(link, loading, before)
    while True:
        command = link.receive()
        if not command:
            os._exit(0)
        outdated = loading.outdated() if command[1] else ""
        if outdated:
            link.send("outdated", outdated)
        elif command[0] == "more":
            if not loading.load_more(command[2].split()):
                _end(link, "outdated", program)
            printed, changed = _report(link, loading, before)
        elif _fork():
            link.close()
            loading.undo_script()
            loading.draws.reseed()
            try:
                waiting = muster_newborn.begin(place, command, printed, changed)
            except OSError as trouble:
                Link(place).send("failed", command[0], str(trouble))
                os._exit(1)
            spare = Spare(*waiting, folder) if waiting else None
            return problem


def _report(link: Link, loading: Loading, before: dict[str, str]) -> tuple[list[bytes], dict[str, str | None]]:
    """Tells the agent how the imports have ended. Returns their output, and the variables that they have changed."""
    if loading.unsafe:
        _end(link, "unsafe", *(f"{name} {why}" for name, why in loading.unsafe.items()))
    after = dict(os.environ)
    changed = {name: after.get(name) for name in {**before, **after} if before.get(name) != after.get(name)}
    changed = {name: value for name, value in changed.items() if name not in loading.assigned}
    for stream in (sys.stdout, sys.stderr):
        if stream:
            stream.flush()
    printed = muster_newborn.printed_so_far()
    gc.freeze()  # a garbage collection in a rank would write to all shared pages
    link.send("ready", *(f"{name} {why}" for name, why in loading.skipped.items()))
    return printed, changed


def _end(link: Link, *words: str) -> None:
    """Waits until the agent has read the last message. The agent might otherwise notice the exit first, and take it for a failure."""
    link.send(*words)
    while link.receive():
        pass
    os._exit(0)


def _fork() -> bool:
    """Whether this is the new process. An intermediate process ends at once, so that the agent adopts the new process."""
    between = os.fork()
    if between:
        os.waitpid(between, 0)
        return False
    if os.fork():
        os._exit(0)
    return True
