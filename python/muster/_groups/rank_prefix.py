"""Each `init_process_group` wraps `sys.excepthook`, so a survivor's traceback would get one `[rankN]:` for each of its groups."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any

_hooks: tuple[Any, Any] = None, None  # before and after the newest call


@contextlib.contextmanager
def once() -> Iterator[None]:
    """Takes back the hook of the former group, unless the script has set another since."""
    global _hooks
    if sys.excepthook is _hooks[1]:
        sys.excepthook = _hooks[0]
    plain = sys.excepthook
    try:
        yield
    finally:
        _hooks = plain, sys.excepthook
