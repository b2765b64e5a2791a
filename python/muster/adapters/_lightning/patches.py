"""Replaces attributes for the time of one process group."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable
from typing import Any


class Patches(contextlib.ExitStack):
    """Attributes of objects or modules, which are put back on exit."""

    def keep(self, owner: Any, name: str) -> None:
        """Puts it back, whoever changes it."""
        if name in vars(owner):
            self.callback(vars(owner).__setitem__, name, vars(owner)[name])
        else:
            self.callback(vars(owner).pop, name, None)

    def set(self, owner: Any, name: str, value: Any) -> None:
        self.keep(owner, name)
        vars(owner)[name] = value

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """around: takes the original function, and then its arguments"""
        self.set(owner, name, functools.partial(around, getattr(owner, name)))

    def skip(self, owner: Any, name: str) -> None:
        self.set(owner, name, lambda *_, **__: None)
