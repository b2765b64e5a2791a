"""Lets layers take the extra states that Muster has saved.

Transformer Engine refuses the pickled state of FP8's delayed scaling unless a variable is set. Muster unpickles its own states anyway,
so the variable allows nothing new there. The variable is set only around those loads, so the script's own checkpoints stay protected.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

ALLOWS_PICKLES = "NVTE_ALLOW_UNSAFE_PICKLE_EXTRA_STATE"


@contextlib.contextmanager
def trusted() -> Iterator[None]:
    """Encloses or decorates a load of Muster's own state."""
    former = os.environ.get(ALLOWS_PICKLES)
    os.environ[ALLOWS_PICKLES] = "1"
    try:
        yield
    finally:
        if former is None:
            os.environ.pop(ALLOWS_PICKLES, None)
        else:
            os.environ[ALLOWS_PICKLES] = former


def call_trusted(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    """For `Patches.wrap`, around the function with which a framework loads a snapshot."""
    with trusted():
        return plain(*arguments, **named)
