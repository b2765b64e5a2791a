"""Makes the checkpoint from which a framework resumes without Muster, for `muster checkpoints export --framework`. It needs no GPU."""

from __future__ import annotations


class RefusalError(Exception):
    """The message follows "because"."""
