"""The programs that a prelude runs and waits for, such as `rm -rf out` or `git rev-parse HEAD`.

Muster cannot tell what one does. So it runs once on each host, and a process that repeats the prelude there gets its result.
"""

from __future__ import annotations

import collections
import contextlib
import os
import pickle
import re
import subprocess
from collections.abc import Callable
from typing import Any

from .._patching import Patches
from .callers import is_script_calling
from .host import HostNotes

RESULT_BYTES_MAX = 1 << 20
STREAMS = (None, subprocess.PIPE, subprocess.DEVNULL, subprocess.STDOUT)
IN_BACKGROUND = re.compile(r"(?<![&>|])&(?![&>])|\bnohup\b|\bsetsid\b")  # such a program may have ended with the former process


class Children:
    """Acts from its construction until `end`.

    repeats: the ranks have run the prelude before
    has_skipped: a program has been left out
    """

    def __init__(self, host: HostNotes, repeats: bool) -> None:
        self._host, self._repeats, self._pid = host, repeats, os.getpid()
        self._counts: collections.Counter[str] = collections.Counter()
        self.has_skipped = False
        self._patches = Patches()
        for owner, name in ((os, "system"), (subprocess, "run"), (subprocess, "call")):
            self._patches.wrap(owner, name, self._run)

    def end(self) -> None:
        self._patches.close()

    def _run(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        command = repr((plain.__name__, arguments, os.getcwd(), sorted(item for item in named.items() if item[0] != "env")))
        is_whole = all(named.get(name) in STREAMS for name in ("stdin", "stdout", "stderr")) and not IN_BACKGROUND.search(command)
        if os.getpid() != self._pid or not is_whole or not is_script_calling():
            return plain(*arguments, **named)
        self._counts[command] += 1
        name = f"result {self._counts[command]} of {command}"
        noted = self._host.noted(name) if self._repeats else None
        if noted:
            self.has_skipped = True
            result, error = pickle.loads(noted)
        else:
            try:
                result, error = plain(*arguments, **named), None
            except (subprocess.CalledProcessError, FileNotFoundError) as failure:
                result, error = None, failure
            self._note(name, (result, error))
        if error:
            raise error
        return result

    def _note(self, name: str, outcome: tuple[Any, Any]) -> None:
        with contextlib.suppress(pickle.PicklingError, TypeError, AttributeError):
            pickled = pickle.dumps(outcome)
            pickle.loads(pickled)  # an exception that was made with keywords cannot be
            if len(pickled) <= RESULT_BYTES_MAX:
                self._host.note(name, pickled)
