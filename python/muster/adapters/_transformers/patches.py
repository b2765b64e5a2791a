"""Temporary changes to attributes."""

from __future__ import annotations

import contextlib
import functools
from typing import Any, Callable


class Patches(contextlib.ExitStack):
    """Undoes its changes when it is left."""

    def set(self, owner: Any, name: str, value: Any) -> None:
        own = vars(owner)
        if isinstance(owner, type):  # whose dict is read-only
            self.callback(setattr, owner, name, own[name])
            setattr(owner, name, value)
            return
        if name in own:
            self.callback(own.__setitem__, name, own[name])
        else:
            self.callback(own.pop, name, None)
        own[name] = value

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """around: is called with the former method, followed by the arguments"""
        self.set(owner, name, functools.partial(around, getattr(owner, name)))
