"""Evaluates statements of a script that have the same result in every rank and at every start."""

from __future__ import annotations

import _ast as ast  # `ast` itself would load modules that the script has not asked for
import builtins
import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

FUNCTIONS = {f"builtins.{name}": getattr(builtins, name) for name in ("str", "int", "float", "bool", "dict", "min", "max", "len")}
WARNINGS = {f"builtins.{name}": category for name, category in vars(builtins).items() if name.endswith("Warning")}
STATEMENTS = (ast.Assign, ast.AugAssign, ast.Delete, ast.Expr, ast.For, ast.If, ast.Pass)


class Varies(Exception):
    """The statement reads a value that may differ between ranks."""


class Environ(dict):  # type: ignore[type-arg]  # Python 3.8 knows no dict[...]
    """Stands in for `os.environ`, and records what a statement reads and writes."""

    def __init__(self, values: dict[str, str], varying: set[str]) -> None:
        super().__init__()
        self.before, self.varying = values, varying
        self.read: set[str] = set()
        self.written: dict[str, str | None] = {}

    def get(self, name: str, default: Any = None) -> Any:
        if name in self.varying and name not in self.written:
            raise Varies(name)
        self.read.add(name)
        value = self.written.get(name, self.before.get(name))
        return default if value is None else value

    def __contains__(self, name: Any) -> bool:
        return self.get(name) is not None

    def __getitem__(self, name: str) -> Any:
        if name not in self:
            raise KeyError(name)
        return self.get(name)

    def __setitem__(self, name: str, value: str) -> None:
        if not isinstance(name, str) or not isinstance(value, str) or not name or "=" in name or "\0" in name + value:
            raise ValueError(name)
        self.written[name] = value

    def __delitem__(self, name: str) -> None:
        self.written[name] = None

    def setdefault(self, name: str, default: Any = None) -> Any:
        self[name] = self.get(name, default)
        return self[name]

    def pop(self, name: str, default: Any = None) -> Any:
        value = self.get(name, default)
        del self[name]
        return value

    def update(self, *values: Any, **named: Any) -> None:
        for name, value in dict(*values, **named).items():
            self[name] = value


class Namespace:
    """Stands in for a module, with only the given attributes."""

    def __init__(self, **attributes: object) -> None:
        self.__dict__.update(attributes)


def children(node: Any) -> Iterator[Any]:
    for field in node._fields:
        value = getattr(node, field, None)
        yield from (child for child in (value if isinstance(value, list) else [value]) if isinstance(child, ast.AST))


def descendants(node: Any) -> Iterator[Any]:
    yield node
    for child in children(node):
        yield from descendants(child)


class Evaluation:
    """One statement, run against stand-ins so that it has no effect.

    names: the variables that it has assigned
    filters: its calls of `warnings`, each with function name and arguments
    """

    def __init__(self, values: dict[str, str], varying: set[str]) -> None:
        self.environ = Environ(values, varying)
        self.names: dict[str, object] = {}
        self.filters: list[tuple[str, tuple[Any, ...], dict[str, Any]]] = []

    def run(self, statement: Any, constants: dict[str, object], origin: Callable[[Any], str]) -> bool:
        """Returns whether the statement is constant.

        origin: the qualified name that an expression refers to
        """
        stand_ins = self._stand_ins()
        names: dict[str, Any] = {"__builtins__": {}}
        nodes = list(descendants(statement))
        receivers = {id(node.value) for node in nodes if isinstance(node, (ast.Attribute, ast.Subscript))}
        receivers.update(id(node.comparators[0]) for node in nodes if isinstance(node, ast.Compare) and self._tests_membership(node))
        for node in nodes:
            if isinstance(node, ast.stmt) and not isinstance(node, STATEMENTS) or isinstance(node, (ast.Lambda, ast.GeneratorExp)):
                return False
            if isinstance(node, ast.Attribute) and not self._allowed(node, origin(node.value)):
                return False
            if isinstance(node, (ast.Name, ast.Attribute)) and origin(node) == "os.environ" and id(node) not in receivers:
                return False  # the environment as a whole differs between ranks
            if isinstance(node, ast.Name) and node.id in constants:
                names[node.id] = constants[node.id]
            elif isinstance(node, ast.Name) and origin(node) in stand_ins:
                names[node.id] = stand_ins[origin(node)]
        try:
            exec(compile(ast.Module([statement], []), "<script>", "exec"), names)  # noqa: S102
        except Exception:  # noqa: BLE001  # a name or attribute without a stand-in
            return False
        self.names = {node.id: names.get(node.id) for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
        return True

    @staticmethod
    def _tests_membership(node: Any) -> bool:
        return isinstance(node.ops[0], (ast.In, ast.NotIn))

    @staticmethod
    def _allowed(node: Any, owner: str) -> bool:
        if owner == "os.environ":
            return node.attr in ("get", "setdefault", "pop", "update")
        return isinstance(node.ctx, ast.Load) and not node.attr.startswith("_")

    def _expand_user(self, path: str) -> str:
        if self.environ.get("HOME") != os.environ.get("HOME"):
            raise Varies("HOME")
        return os.path.expanduser(path)

    def _stand_ins(self) -> dict[str, object]:
        def recorder(function: str) -> Callable[..., None]:
            return lambda *arguments, **named: self.filters.append((function, arguments, named))

        of_path = {"join": os.path.join, "dirname": os.path.dirname, "abspath": _absolute, "expanduser": self._expand_user}
        of_os = {"environ": self.environ, "getenv": self.environ.get, "cpu_count": os.cpu_count, "path": Namespace(**of_path)}
        of_warnings = {function: recorder(function) for function in ("filterwarnings", "simplefilter")}
        return {
            **FUNCTIONS,
            **WARNINGS,
            "os": Namespace(**of_os),
            "warnings": Namespace(**of_warnings),
            **{f"os.{name}": value for name, value in of_os.items()},
            **{f"warnings.{name}": value for name, value in of_warnings.items()},
        }


def _absolute(path: str) -> str:
    if not os.path.isabs(path):
        raise Varies(path)  # the script may have changed the directory
    return os.path.normpath(path)


def immutable(value: object) -> bool:
    return isinstance(value, (str, int, float)) or isinstance(value, tuple) and all(map(immutable, value))
