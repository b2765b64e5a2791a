"""The one way in which Muster replaces attributes of other code."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import gc
import inspect
import types
from collections.abc import Callable
from typing import Any

ABSENT: Any = object()
HEAP_TYPE = 1 << 9  # in the flags of a class


class Patches(contextlib.ExitStack):
    """Replaced attributes of modules, classes or objects. `close` or the end of a `with` block restores them; otherwise they last.

    when: wrappers call the plain function while this returns false
    active: true until the patches are closed. A script may have copied a wrapper with `from … import`, which then calls the plain function
    """

    def __init__(self, when: Callable[[], bool] | None = None) -> None:
        super().__init__()
        self.active = True
        self._when = when

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: types.TracebackType | None) -> Any:
        self.active = False
        return super().__exit__(kind, error, trace)

    def keep(self, owner: Any, name: str) -> None:
        """Puts the attribute back at the end, even if other code changes it."""
        self.callback(_assign, owner, name, vars(owner).get(name, ABSENT))

    def set(self, owner: Any, name: str, value: Any) -> None:
        self.keep(owner, name)
        _assign(owner, name, value)

    def skip(self, owner: Any, name: str) -> None:
        self.set(owner, name, lambda *_, **__: None)

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """`around` gets the plain function and the arguments. A function that this version lacks is skipped."""
        plain, when = getattr(owner, name, None), self._when
        if plain is None:
            return

        def call(*arguments: Any, **named: Any) -> Any:
            if self.active and (when is None or when()):
                return around(plain, *arguments, **named)
            return plain(*arguments, **named)

        self.install(owner, name, functools.update_wrapper(_NeverBound(call) if _never_binds(owner, name, plain) else call, plain))

    def around(self, owner: Any, name: str) -> Callable[[Callable[..., Any]], None]:
        """`wrap` as a decorator."""
        return functools.partial(self.wrap, owner, name)

    def install(self, owner: Any, name: str, wrapper: Any) -> None:
        """Sets a finished wrapper. It stays in place if other code wraps it in turn, and then has to pass calls on."""
        self.callback(_unwrap, owner, name, wrapper, vars(owner).get(name, ABSENT))
        _assign(owner, name, wrapper)


LASTING = Patches()  # of modules and classes, for as long as the process lives


class _NeverBound(functools.partial):  # type: ignore[type-arg]
    """Stands in for a built-in function. From Python 3.14 on, a plain `partial` becomes a method as a function does."""

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        return self


def _never_binds(owner: Any, name: str, plain: Any) -> bool:
    """A class that takes a built-in function as an attribute gets no method. The methods of pybind11 only look like such functions."""
    return isinstance(plain, types.BuiltinFunctionType) and type(inspect.getattr_static(owner, name, None)).__name__ != "instancemethod"


def _unwrap(owner: Any, name: str, wrapper: Any, former: Any) -> None:
    if vars(owner).get(name) is wrapper:
        _assign(owner, name, former)


def _assign(owner: Any, name: str, value: Any) -> None:
    """Bypasses the owner's `__setattr__` and its properties."""
    if value is ABSENT and name not in vars(owner):
        return
    if isinstance(owner, type) and not owner.__flags__ & HEAP_TYPE:  # Python refuses `setattr` on a class that is written in C
        (attributes,) = gc.get_referents(vars(owner))
        attributes.pop(name) if value is ABSENT else attributes.update({name: value})
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(owner))
    elif isinstance(owner, type):
        delattr(owner, name) if value is ABSENT else setattr(owner, name, value)
    elif value is ABSENT:
        del vars(owner)[name]
    else:
        vars(owner)[name] = value
