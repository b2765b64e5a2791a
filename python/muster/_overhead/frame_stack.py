"""Room for the Python frames of a step.

Since Python 3.11, frames lie in chunks of 16 KiB. A call that does not fit maps a new chunk, and its return unmaps it. Muster's own
frames move that limit into the model's forward pass, where each call of a layer would then cost two system calls and page faults.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, TypeVar

Function = TypeVar("Function", bound="Callable[..., Any]")

# CPython doubles a chunk until the frame fits, so 256 KiB remain for what this frame calls. Untouched pages take no memory.
FRAME_SLOTS = 1 << 15


def reserves_frame_stack(function: Function) -> Function:
    """For a function that is called seldom and runs the steps. It gets a large frame, and no wrapper that a traceback would show."""
    if sys.version_info >= (3, 11):
        function.__code__ = function.__code__.replace(co_stacksize=FRAME_SLOTS)
    return function
