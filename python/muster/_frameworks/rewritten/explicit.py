"""What a script can declare about its loop where Muster cannot infer it."""

from __future__ import annotations

import ast
import functools
import inspect
import sys
import types
from collections.abc import Iterator
from typing import Any, Callable, TypeVar

from ... import adapters
from ..._objects.loop_variables import nested_codes
from ..._objects.ownership import declared_stateless

F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")


def training_loop(function: F) -> F:
    """Mark a function outside the main script that runs the whole training loop on Accelerate or Fabric.

    Under `muster run --elastic` the loop then recovers in place, as a loop in the main script does. Elsewhere this has no effect.

    Note:
        Import its module before the models are prepared. The loop may call other functions of the same module.
    """
    if not adapters.active() or function.__module__ == "__main__":
        return function
    from . import loop, nest, rewriting

    module = sys.modules[function.__module__]
    path, script = inspect.getfile(module), nest.Script(ast.parse(inspect.getsource(module)))
    try:
        found = nest.find(script)
        reason = f"Muster finds no loop with a backward pass and an optimizer's step in {function.__qualname__}"
    except nest.UnsupportedError as problem:
        found, reason = None, rewriting.describe(problem, path)
    if found is None:
        adapters.restart_as_whole(reason)
        return function
    changed = [each for each in (*script.ancestors(found.path[0]), *found.path) if isinstance(each, nest.FUNCTIONS)]
    names = {(each.name, min(node.lineno for node in (each, *each.decorator_list))) for each in changed}
    setattr(module, rewriting.LOOP, loop.Loop(*rewriting.transform(script, found, path)))
    codes = {(code.co_name, code.co_firstlineno): code for code in nested_codes(compile(script.tree, path, "exec", dont_inherit=True))}

    @functools.wraps(function)
    def call(*arguments: Any, **named: Any) -> Any:
        for each in _functions(module):  # some are defined after the decorator has run
            key = each.__code__.co_name, each.__code__.co_firstlineno
            if key in names and each.__globals__ is vars(module):
                each.__code__ = codes[key]
        return function(*arguments, **named)

    return call  # type: ignore[return-value]


def stateless(value: T) -> T:
    """Declare that a recovery need not restore an object of an unchanged script, and return it.

    Note:
        Use it for large constant data, and for objects such as connections that cannot be pickled. For a callback, or a step
        hook of an optimizer, it also declares that a recovery need not repeat the call. In a `muster.elastic` loop, it declares that
        an object need not be passed to `run.restore`.
    """
    declared_stateless.append(value)
    return value


def _functions(module: types.ModuleType) -> Iterator[Any]:
    members: list[Any] = list(vars(module).values())
    members += [inner for each in members if isinstance(each, type) and each.__module__ == module.__name__ for inner in vars(each).values()]
    for member in members:
        if isinstance(member, (types.FunctionType, staticmethod, classmethod)):
            function = inspect.unwrap(member if isinstance(member, types.FunctionType) else member.__func__)
            if isinstance(function, types.FunctionType):
                yield function
