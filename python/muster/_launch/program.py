"""The user's script or module, run as Python itself would run it."""

from __future__ import annotations

import ast
import builtins
import importlib.machinery
import importlib.util
import os
import re
import runpy
import sys
import types
from collections.abc import Callable, Iterator, Sequence
from importlib.machinery import ModuleSpec
from pathlib import Path
from typing import Any

from .._objects.ownership import is_library
from . import usage

FOLDER = os.path.dirname(os.path.abspath(__file__))
SCANNED_FILES_MAX = 500
USAGE = 2

IMPORTS_MUSTER = re.compile(rb"^[ \t]*(lazy +)?(import [\w., ]*\bmuster\b|from muster\b)", re.MULTILINE)

_launcher: list[types.ModuleType] = []  # keeps the former `__main__` alive


class Program:
    """Sets `sys.argv` and `sys.path` at once.

    words: what follows Python's own options"""

    def __init__(self, words: Sequence[str]) -> None:
        self._module = words[1] if words[0] == "-m" else None
        self._path = words[0]
        sys.argv[:] = ["-m", *words[2:]] if self._module else words
        if not self._module and not getattr(sys.flags, "safe_path", False):
            sys.path[0] = os.path.dirname(os.path.realpath(self._path))

    def calls_elastic(self) -> bool:
        """Whether `muster.elastic` is called in the program, or in a module of the user's that it imports. Nothing is imported."""
        return any(b"elastic" in source and IMPORTS_MUSTER.search(source) and _calls_elastic(source) for source, _ in self.own_modules())

    def trains_only_through_elastic(self) -> bool:
        """A script that also has a framework's loop may take either loop, as its arguments say."""
        if not self.calls_elastic():
            return False
        sources = [source for source, _ in self.own_modules()]
        return any(map(_is_elastic, _certain(_parsed(sources[0]).body))) or usage.read(sources, (), {}).framework is None

    def own_modules(self) -> Iterator[tuple[bytes, set[str]]]:
        """The source and the imported names of the program, and of each module of the user's that it imports."""
        package = self._module and self._module.partition(".")[0]
        waiting = list(_sources(f"{self._module}.__main__")) if self._module else [("__main__", self._path)]
        seen: set[str] = set()
        asked: set[str] = set()
        while waiting and len(seen) < SCANNED_FILES_MAX:
            name, path = waiting.pop()
            if path in seen or not os.path.isfile(path):
                continue
            seen.add(path)
            source = Path(path).read_bytes()
            names = set(_imports(source, name, path))
            yield source, names
            for imported in names - asked:
                asked.add(imported)
                top = imported.partition(".")[0]
                waiting += [found for found in _sources(imported) if top == package or (top != "muster" and not is_library(found[1]))]

    def run(
        self,
        rewrite: Callable[[ast.Module, str], ast.Module] = lambda tree, path: tree,
        read: Callable[[str], bytes] = lambda path: Path(path).read_bytes(),
    ) -> None:
        """Runs the program as the module `__main__`."""
        spec = _main_spec(self._module) if self._module else None
        path = str(spec.origin) if spec else os.path.abspath(self._path)
        if not spec and not os.path.exists(path):
            print(f"{sys.executable}: can't open file {path!r}: [Errno 2] No such file or directory", file=sys.stderr)
            sys.exit(USAGE)
        if not os.path.isfile(path) or path.endswith((".pyc", ".pyz", ".zip")):
            if self._module:
                runpy.run_module(self._module, run_name="__main__", alter_sys=True)
            else:
                runpy.run_path(path, run_name="__main__")
            return
        loader = spec.loader if spec else importlib.machinery.SourceFileLoader("__main__", path)
        located = ModuleSpec("__main__", loader, origin=path)
        located.has_location = True  # so that preload learns of the file
        main: Any = importlib.util.module_from_spec(located)
        vars(main).update(__file__=path, __spec__=spec, __loader__=loader, __builtins__=builtins, __annotations__={})
        vars(main).update(__package__=spec and spec.parent)
        if sys.version_info < (3, 15):
            vars(main).update(__cached__=spec and spec.cached)
        _launcher.append(sys.modules["__main__"])
        sys.modules["__main__"] = main
        if spec:
            sys.argv[0] = path
        tree: Any = compile(read(path), path, "exec", ast.PyCF_ONLY_AST, dont_inherit=True)
        exec(compile(rewrite(tree, path), path, "exec", dont_inherit=True), vars(main))  # noqa: S102 - this is the script


def report(error: Exception) -> None:
    """Prints an exception of the script as Python would, without the frames above the script."""
    trace = error.__traceback__
    while trace and os.path.dirname(trace.tb_frame.f_code.co_filename) == FOLDER:
        trace = trace.tb_next
    trace = trace if trace or isinstance(error, SyntaxError) else error.__traceback__
    sys.excepthook(type(error), error.with_traceback(trace), trace)


def _main_spec(module: str) -> ModuleSpec:
    spec = importlib.util.find_spec(module)
    if spec and spec.submodule_search_locations is not None:
        module += ".__main__"
        spec = importlib.util.find_spec(module)
    if spec is None:
        sys.exit(f"{sys.executable}: No module named {module}")
    return spec


def _sources(module: str) -> Iterator[tuple[str, str]]:
    """The name and file of the module and of each package above it, as far as they exist."""
    parts = module.split(".")
    try:
        spec = importlib.util.find_spec(parts[0])
    except (ImportError, ValueError):
        return
    for count in range(1, len(parts) + 1):
        if spec and spec.origin and spec.origin.endswith(".py"):
            yield ".".join(parts[:count]), spec.origin
        if not spec or not spec.submodule_search_locations or count == len(parts):
            return
        folders = list(spec.submodule_search_locations)
        spec = importlib.machinery.PathFinder.find_spec(parts[count], folders)
        if spec and spec.origin is None:  # a namespace package computes its folders from its full name
            spec.submodule_search_locations = [os.path.join(folder, parts[count]) for folder in folders]


def _parsed(source: bytes) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError):  # Python reports it when the module runs
        return ast.Module([], [])


def _calls_elastic(source: bytes) -> bool:
    """Comments and strings do not count."""
    return any(map(_is_elastic, ast.walk(_parsed(source))))


def _is_elastic(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and getattr(node.func, "id", getattr(node.func, "attr", None)) == "elastic"


def _certain(statements: list[ast.stmt]) -> Iterator[ast.AST]:
    """The expressions among a script's statements that depend on no condition but `__name__`."""
    for statement in statements:
        if isinstance(statement, ast.Expr):
            yield statement.value
        elif isinstance(statement, ast.If) and getattr(getattr(statement.test, "left", None), "id", None) == "__name__":
            yield from _certain(statement.body)


def _imports(source: bytes, module: str, path: str) -> Iterator[str]:
    package = module.split(".") if path.endswith("__init__.py") else module.split(".")[:-1]
    for node in ast.walk(_parsed(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = package[: len(package) + 1 - node.level] if node.level else []
            yield from (".".join(filter(None, [*base, node.module, alias.name])) for alias in node.names)
