"""A loop that takes its batches from a queue, which a thread or a process of the script fills.

A resume cannot drop the items that were trained on: their producer may wait for the loop, or may never deliver them again. So Muster
names the queue, and the script can put a generator around it, which a resume does read again.
"""

from __future__ import annotations

import functools
import sys
import threading
import traceback
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ..._objects.ownership import is_scripts
from ..._patching import Patches
from ...adapters._loader_run import LoaderRun

CLASSES = ("queue.", "multiprocessing.queues.")
FETCHING = "muster._position."  # this package fetches the items that a resume reads again
CAUSE = "because the loop reads from the queue `%s`, which begins anew in each process"
ADVICE = (
    "Fetch with `next` from a generator around the queue that exists before the loop,"
    " or pass the queue to muster.stateless if training does not depend on it"
)


class Queues:
    """found: the queues, by path

    read: the paths of the queues that the loop has waited for
    """

    def __init__(self, found: Mapping[str, Any], run: LoaderRun, patches: Patches) -> None:
        self._found, self._run, self._thread = found, run, threading.get_ident()
        self.read: list[str] = []
        for path, queue in found.items():
            patches.wrap(queue, "get", functools.partial(self._get, path))

    def _get(self, path: str, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        if path not in self.read and threading.get_ident() == self._thread:
            modules = [str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(sys._getframe(2))]
            if is_scripts(modules[0]) and not any(each.startswith(FETCHING) for each in modules):
                self.read.append(path)
                self._run.findings.say(f"a resume would put the result in doubt, {CAUSE % path}. {ADVICE}")
        return plain(*arguments, **named)

    def resumed(self, read: Collection[str]) -> None:
        """read: the paths of the queues that were read before the snapshot"""
        for path in sorted(self._found.keys() & set(read)):
            self._run.findings.samples(self._run.step, f"after step {self._run.step} samples may be repeated, {CAUSE % path}. {ADVICE}")
