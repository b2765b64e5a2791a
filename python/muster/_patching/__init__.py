"""Attributes of other code that Muster replaces for a while."""

from __future__ import annotations

import contextlib
import functools
import types
from collections.abc import Callable
from typing import Any

ABSENT: Any = object()


class Patches(contextlib.ExitStack):
    """Of modules, classes or objects. They are undone when it is closed or left.

    active: until then. A script may have copied a wrapper with `from … import`, which then calls the plain function
    """

    def __init__(self) -> None:
        super().__init__()
        self.active = True

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: types.TracebackType | None) -> Any:
        self.active = False
        return super().__exit__(kind, error, trace)

    def keep(self, owner: Any, name: str) -> None:
        """Puts the attribute back, also if other code changes it."""
        self.callback(_assign, owner, name, vars(owner).get(name, ABSENT))

    def set(self, owner: Any, name: str, value: Any) -> None:
        self.keep(owner, name)
        _assign(owner, name, value)

    def skip(self, owner: Any, name: str) -> None:
        self.set(owner, name, lambda *_, **__: None)

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """`around` gets the plain function and the arguments. A function that this version lacks is skipped, and a wrapper
        that other code has wrapped in turn stays in place."""
        plain = getattr(owner, name, None)
        if plain is None:
            return

        def call(*arguments: Any, **named: Any) -> Any:
            return around(plain, *arguments, **named) if self.active else plain(*arguments, **named)

        unbound = isinstance(plain, types.BuiltinFunctionType)  # a class that takes it as an attribute must not get a method
        wrapper = functools.update_wrapper(functools.partial(call) if unbound else call, plain)
        self.callback(_unwrap, owner, name, wrapper, vars(owner).get(name, ABSENT))
        _assign(owner, name, wrapper)


def _unwrap(owner: Any, name: str, wrapper: Any, former: Any) -> None:
    if vars(owner).get(name) is wrapper:
        _assign(owner, name, former)


def _assign(owner: Any, name: str, value: Any) -> None:
    """Past the owner's `__setattr__` and its properties."""
    if value is ABSENT and name not in vars(owner):
        return
    if isinstance(owner, type):
        delattr(owner, name) if value is ABSENT else setattr(owner, name, value)
    elif value is ABSENT:
        del vars(owner)[name]
    else:
        vars(owner)[name] = value
