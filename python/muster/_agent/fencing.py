"""The end of a rank that may no longer act for its run."""

import os
import sys
from typing import NoReturn

FENCED = 75  # "requeue me", the exit code of every fenced process of a run


def fence(reason: str) -> NoReturn:
    """Ends the process at once: nothing may run on with a state that is out of date."""
    print(f"worker stops itself: {reason}", file=sys.stderr, flush=True)
    os._exit(FENCED)
