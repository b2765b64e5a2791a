"""`muster.resumable`: a script's own loop of any shape resumes from memory. Read `nesting` first, and then `plain`."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

from ..._agent import script


def resumable(items: Iterable[Any] | None = None) -> Any:
    """Resume a training loop from memory, with the models, optimizers, variables and data position that it uses.

    Example::

        for step, batch in enumerate(resumable(loader)):
            ...

        while resumable() and step < total:
            ...

    Args:
        items: What a `for` loop iterates over. Without it, the call returns `True`, and comes first in the condition of a `while`.

    Note:
        Call it on all ranks. If the script has a loop over epochs, wrap that too, or only that.
        The result offers what `items` does, such as `len`. Without Muster, it is `items`.
    """
    if script.session:
        script.session.reports_steps()
    if script.started_by_muster():
        from . import entry

        return entry.called(items, sys._getframe(1))
    return True if items is None else items
