"""The version of the job that this process runs. A saved state names its version, so a load knows whether the job was edited since."""

from __future__ import annotations

import os

VARIABLE = "MUSTER_REVISION"  # as in the Java class Revision

number = 0  # set by `_identity`; changes with each edit of the code, the arguments or the configuration. 0: unknown


def revision() -> int:
    """The number of the reload that this process belongs to; 0 before the first."""
    return int(os.environ.get(VARIABLE) or 0)


def is_edited(saved_revision: int, saved_number: int) -> bool:
    """Returns whether the job has changed since a state was saved. The states of earlier releases have no number."""
    return saved_revision != revision() or bool(saved_number and number and saved_number != number)
