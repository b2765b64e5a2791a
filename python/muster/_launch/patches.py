"""Attributes of libraries that are replaced for a while."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

ABSENT: Any = object()


class Patches:
    """A script may have copied a wrapper with `from … import`, so a wrapper that was undone calls the plain function."""

    def __init__(self) -> None:
        self.active = True
        self._made: list[tuple[Any, str, Any, Any]] = []

    def set(self, owner: Any, name: str, value: Any) -> None:
        """Replaces an attribute of a module or a class."""
        self._made.append((owner, name, vars(owner).get(name, ABSENT), value))
        setattr(owner, name, value)

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """`around` gets the plain function and the arguments. A function that this version lacks is skipped."""
        plain = getattr(owner, name, None)
        if plain is None:
            return

        @functools.wraps(plain)
        def wrapper(*arguments: Any, **named: Any) -> Any:
            return around(plain, *arguments, **named) if self.active else plain(*arguments, **named)

        self.set(owner, name, wrapper)

    def undo(self) -> None:
        """Puts back each attribute that has not been replaced again since."""
        self.active = False
        while self._made:
            owner, name, former, value = self._made.pop()
            if vars(owner).get(name) is not value:
                continue
            if former is ABSENT:
                delattr(owner, name)
            else:
                setattr(owner, name, former)
