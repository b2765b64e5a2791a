"""The private names of other libraries that Muster relies on: one module lists those of one library.

A library is accepted by what it has, not by its version. `missing` probes a list before anything uses its names. An entry is

    "package.module"                            a module
    "package.module:name"                       a function, class or variable
    "package.module:Class.name"                 a method, or an attribute of the class or of its instances
    "package.module:Class.method(first, next)"  a method that has these parameters, among others
    "package.module:old | package.module:new"   names of which one is enough
"""

from __future__ import annotations

import dis
import importlib
import importlib.util
import inspect
import sys
from collections.abc import Iterable, Iterator
from importlib.machinery import PathFinder
from types import CodeType
from typing import Any

_ABSENT = object()


def missing(library: str, entries: Iterable[str], imports: bool = True) -> str | None:
    """Returns the reason against recovery in place if the library lacks an entry, such as "transformers 9.0 has no Trainer._x"."""
    for entry in entries:
        if not has(entry, imports):
            version = getattr(importlib.import_module(library), "__version__", "")
            return f"{library} {version}".strip() + f" has no {entry.split('|')[-1].split(':')[-1].strip()}, which Muster relies on"
    return None


def has(entry: str, imports: bool = True) -> bool:
    """Whether the installed library has what the entry names.

    imports: if false, a module that is not loaded stays so, and it is enough that its code mentions the names"""
    return any(_has(alternative.strip(), imports) for alternative in entry.split("|"))


def _has(entry: str, imports: bool) -> bool:
    module, _, rest = entry.partition(":")
    path, _, parameters = rest.rstrip(")").partition("(")
    *owners, name = path.split(".")
    if not imports and module not in sys.modules:
        return _mentions(module, {*owners, name} - {""})
    try:
        owner: Any = importlib.import_module(module)
        for each in owners:
            owner = getattr(owner, each)
    except (ImportError, AttributeError):
        return False
    found = getattr(owner, name, _ABSENT) if name else owner
    if found is _ABSENT:
        return isinstance(owner, type) and not parameters and _instances_have(owner, name)
    wanted = {each.strip() for each in parameters.split(",") if each.strip()}
    return not wanted or wanted <= _parameters(found)


def _parameters(function: Any) -> set[str]:
    try:
        return set(inspect.signature(function).parameters)
    except (TypeError, ValueError):  # no function, or a native one
        return set()


def _mentions(module: str, names: set[str]) -> bool:
    """`importlib.util.find_spec` would import the packages above the module."""
    top, *parts = module.split(".")
    spec: Any = importlib.util.find_spec(top)
    for part in parts:
        spec = spec and PathFinder.find_spec(part, spec.submodule_search_locations or [])
    if spec is None or not names:
        return spec is not None
    return hasattr(spec.loader, "get_code") and names <= set(_names_in(spec.loader.get_code(spec.name)))


def _names_in(code: Any) -> Iterator[str]:
    if isinstance(code, CodeType):
        yield from code.co_names
        for constant in code.co_consts:
            yield from _names_in(constant)


def _instances_have(owner: type, name: str) -> bool:
    """An attribute that is declared, or that a method assigns."""
    for base in owner.__mro__:
        if name in _declared(base):
            return True
        for code in _methods(base):
            if name in code.co_consts and {"setattr", "__setattr__"} & set(code.co_names):
                return True
            if name in code.co_names and any(i.opname == "STORE_ATTR" and i.argval == name for i in dis.get_instructions(code)):
                return True
    return False


def _declared(owner: type) -> Any:
    """From Python 3.14 on, annotations are evaluated on demand, and may name what only a type checker imports."""
    if sys.version_info < (3, 14):
        return vars(owner).get("__annotations__", ())
    lazy = importlib.import_module("annotationlib")
    return lazy.get_annotations(owner, format=lazy.Format.FORWARDREF)


def _methods(owner: type) -> Iterator[CodeType]:
    for member in vars(owner).values():
        for function in (member.fget, member.fset) if isinstance(member, property) else (member,):
            if inspect.isfunction(function):
                yield function.__code__
                yield getattr(inspect.unwrap(function), "__code__", function.__code__)
