"""A rank's connection to its agent: the interface that `Agent` and `Script` share."""

from __future__ import annotations

from typing import Any, Protocol

from .link import Link
from .requests import Requests


class Connection(Protocol):
    """checks: the settings of the checks
    save_every: steps between two snapshots; 0 until the master has set them
    """

    link: Link
    requests: Requests
    welcome: dict[str, Any]
    checks: dict[str, str]
    save_every: int
