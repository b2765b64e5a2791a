"""Whose code has made a call: the script's, a library's or Muster's."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from types import FrameType

from .._objects.ownership import PACKAGE, is_installed
from .._recovery.own_errors import RELAYS

LAUNCHER = os.path.join(PACKAGE, "_launch", "program.py")


def frames() -> Iterator[FrameType]:
    """Yields the frames of this thread, innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame:
        if not frame.f_code.co_filename.startswith(RELAYS):
            yield frame
        frame = frame.f_back


def script_line() -> str:
    """Names the script's line that made the running call. For an installed script, the innermost line outside PyTorch."""
    outside = [frame for frame in frames() if not frame.f_code.co_filename.startswith(PACKAGE)]
    own = (frame for frame in outside if not is_installed(frame.f_code.co_filename))
    others = (frame for frame in outside if str(frame.f_globals.get("__name__")).partition(".")[0] not in ("torch", "contextlib"))
    found = next(own, None) or next(others, None)
    return f"line {found.f_lineno} of {os.path.basename(found.f_code.co_filename)}" if found else "the script"


def is_script_calling() -> bool:
    """Whether the script has made the running call, itself or through a library."""
    for path in (frame.f_code.co_filename for frame in frames()):
        if path.startswith(PACKAGE) or not is_installed(path):
            return path == LAUNCHER or not path.startswith(PACKAGE)
    return False
