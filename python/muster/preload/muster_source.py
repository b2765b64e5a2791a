"""Reads a script and the user's modules that it imports, without running them: what happens before each import?

The source covers every rank and every start, including branches that the observed start did not take.
"""

from __future__ import annotations

import _ast as ast  # `ast` itself would load modules that the script has not asked for
import _io
import builtins
import os
import sys

from muster_constants import Evaluation, children, descendants, immutable
from muster_draws import LOGS, PRINTS, WARNS
from muster_libraries import CORE, framework, known, package

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

# Kinds of steps
IMPORT = "import"  # of a library; value: the names after `from ... import`
MAY_IMPORT = "may import"  # in a branch or a loop
SET = "set"  # an environment variable gets the same value everywhere; None deletes it
VARY = "vary"  # an environment variable gets a value that is unknown here
FILTER = "filter"  # a constant warnings filter
ROUTINE = "routine"  # only an import that does the same is affected; name: PRINTS, LOGS, WARNS or empty
SEED = "seed"  # the generator of `random` may be seeded, from which some frameworks draw at import
HANDLER = "handler"  # a logger gets a handler; value: whether it is certain that the root logger does
SETUP = "setup"  # a library might depend on it at import, but PyTorch, NumPy and the frameworks do not
UNKNOWN = "unknown"  # any library might depend on it
PATCH = "patch"  # as UNKNOWN, and so might the later parts of a framework; name: the attribute that is replaced, if known

# How sure it is that a statement runs
MAYBE, LIKELY, ALWAYS = range(3)

# Calls that change nothing that an import could observe. A name includes everything below it.
HARMLESS = (  # noqa: SIM905
    "abc collections contextlib.contextmanager dataclasses datetime enum functools itertools math os.cpu_count os.environ.get os.getcwd "
    "os.getenv os.getpid os.path pathlib.Path().resolve pathlib.Path().absolute re time.monotonic time.perf_counter time.time typing "
    "torch.no_grad torch.inference_mode builtins.bool builtins.classmethod builtins.dict builtins.float builtins.frozenset builtins.int "
    "builtins.isinstance builtins.len builtins.list builtins.max builtins.min builtins.object builtins.property builtins.range "
    "builtins.set builtins.sorted builtins.staticmethod builtins.str builtins.tuple"
).split()
HARMLESS_CONSTRUCTORS = ("logging.getLogger", "pathlib.Path")
# Calls of the standard library that can change how PyTorch or NumPy load. A name includes everything that starts with it.
INTRUSIVE = tuple(
    (  # noqa: SIM905
        "builtins.__import__ builtins.delattr builtins.eval builtins.exec builtins.setattr builtins.vars ctypes importlib.reload locale "
        "contextlib.redirect_ logging.captureWarnings logging.config logging.setLoggerClass os.dup2 os.environb os.exec os.sched_set "
        "resource.setrlimit runpy site. sys.meta_path sys.path_hooks sys.setdlopenflags unittest.mock warnings."
    ).split()
)
# Calls that are a ROUTINE unless they are intrusive. A name includes everything that starts with it.
ROUTINES = ("argparse.", "builtins.", "json.", "logging.", "numpy.random.seed", "os.makedirs", "pathlib.", "random.seed", "sys.path.")
PRINTING = ("builtins.print", "sys.stdout.write", "sys.stderr.write")
FILTERING = ("warnings.filterwarnings", "warnings.simplefilter")
PATCHING = ("torch.set_default_", "unittest.mock.patch", "importlib.reload")
SETTINGS = ("torch.backends", "torch._dynamo.config", "torch._inductor.config")
ASSIGNABLE = ("sys.path", "sys.argv", "sys.dont_write_bytecode", "sys.excepthook")
ENVIRONMENT_WRITERS = ("os.putenv", "os.unsetenv", "os.environ.setdefault", "os.environ.pop", "os.environ.__setitem__")


class Step:
    """Something that the script does; `where` is its file and line."""

    def __init__(self, kind: str, where: str, name: str = "", value: Any = None) -> None:
        self.kind, self.where, self.name, self.value = kind, where, name, value


class Scope:
    """The names of one of the user's modules or functions."""

    def __init__(self, module: str, package: str, file: str) -> None:
        self.module, self.package, self.file = module, package, file
        self.origins: dict[str, str] = {}  # the qualified name that each refers to; empty: a value of the script
        self.constants: dict[str, object] = {}

    def inner(self) -> Scope:
        scope = Scope(self.module, self.package, self.file)
        scope.origins = dict(self.origins)
        return scope

    def bind(self, name: str, origin: str) -> None:
        self.origins[name] = origin
        self.constants.pop(name, None)


def find(module: str, folders: Iterable[str]) -> str:
    """The source file of a module; empty if these folders have none."""
    for folder in folders:
        path = os.path.join(folder, *module.split("."))
        for file in (os.path.join(path, "__init__.py"), path + ".py"):
            if os.path.isfile(file):
                return file
    return ""


class Source:
    """The steps of a script, in the order in which it takes them.

    program: a path, or `-m` and a module
    folders: where the user's own modules are
    varying: environment variables that differ between ranks
    """

    def __init__(self, program: str, folders: list[str], varying: Iterable[str]) -> None:
        self.steps: list[Step] = []
        self.files: list[str] = []
        self.variables: dict[str, int] = {}  # environment variables that it uses, with the number of steps before the first use
        self._folders = folders
        self._values = dict(os.environ)
        self._varying = set(varying)
        self._scopes: dict[str, Scope] = {}
        self._definitions: dict[str, tuple[Any, Scope]] = {}
        self._entered: set[int] = set()
        stderr, sys.stderr = sys.stderr, _io.StringIO()  # each rank prints the compiler's warnings itself
        try:
            self._main(program)
        except RecursionError:
            self.steps.append(Step(UNKNOWN, os.path.basename(program)))
        finally:
            sys.stderr = stderr

    def _main(self, program: str) -> None:
        outer = ""
        if program.startswith("-m "):
            module, folders = program[3:], [*self._folders, *sys.path]
            if find(module + ".__main__", folders):
                module += ".__main__"
            program, outer = find(module, folders) or module, module.rpartition(".")[0]
            if outer:
                self._import(outer, (), module, ALWAYS)
        elif os.path.isdir(program):
            program = os.path.join(program, "__main__.py")
        self._module(Scope("__main__", outer, program), ALWAYS)

    def _module(self, scope: Scope, sure: int) -> None:
        self._scopes[scope.module] = scope
        self.files.append(scope.file)
        if scope.module == "__main__" and sys.version_info >= (3, 9):  # before, it is relative
            scope.constants["__file__"] = os.path.join(os.getcwd(), scope.file)
        try:
            with open(scope.file, "rb") as file:
                tree: Any = compile(file.read(), scope.file, "exec", ast.PyCF_ONLY_AST)
        except (OSError, SyntaxError, ValueError):
            self.steps.append(Step(UNKNOWN, os.path.basename(scope.file)))
            return
        self._all(tree.body, scope, sure)

    def _import(self, module: str, names: tuple[str, ...], where: str, sure: int) -> None:
        parts = module.split(".")
        modules = [".".join(parts[: n + 1]) for n in range(len(parts))] + [f"{module}.{name}" for name in names]
        folders = [] if parts[0] in ("muster", *sys.builtin_module_names) else self._folders
        own = {name: file for name in modules if (file := find(name, folders))}
        for name, file in own.items():
            if name not in self._scopes:
                self._module(Scope(name, name if file.endswith("__init__.py") else name.rpartition(".")[0], file), sure)
        if not own:
            self.steps.append(Step(MAY_IMPORT if sure == MAYBE else IMPORT, where, module, names))

    def _add(self, kind: str, node: Any, scope: Scope, name: str = "", value: Any = None) -> None:
        self.steps.append(Step(kind, self._where(node, scope), name, value))

    @staticmethod
    def _where(node: Any, scope: Scope) -> str:
        return f"{os.path.basename(scope.file)}:{node.lineno}"

    def _origin(self, node: Any, scope: Scope) -> str:
        """The qualified name that an expression refers to, such as `logging.getLogger().setLevel`."""
        if isinstance(node, ast.Name):
            return scope.origins.get(node.id, f"builtins.{node.id}" if hasattr(builtins, node.id) else "")
        if isinstance(node, ast.Attribute):
            return self._member(self._origin(node.value, scope), node.attr)
        if isinstance(node, ast.Call):
            function = self._origin(node.func, scope)
            return function and function + "()"
        return ""

    def _member(self, owner: str, name: str) -> str:
        if owner in self._scopes and name in self._scopes[owner].origins:
            return self._scopes[owner].origins[name]
        return owner and f"{owner}.{name}"

    def _own(self, origin: str) -> bool:
        return not origin or any(origin == module or origin.startswith(module + ".") for module in self._scopes)

    def _all(self, nodes: Iterable[Any], scope: Scope, sure: int) -> None:
        for node in nodes:
            if not (sure == ALWAYS and isinstance(node, ast.stmt) and self._constant(node, scope)):
                getattr(self, "_on_" + type(node).__name__.lower(), self._on_other)(node, scope, sure)

    def _constant(self, statement: Any, scope: Scope) -> bool:
        if isinstance(statement, (ast.FunctionDef, ast.ClassDef)):
            return False
        evaluation = Evaluation(self._values, self._varying)
        if not evaluation.run(statement, scope.constants, lambda node: self._origin(node, scope)):
            return False
        if not all(map(immutable, evaluation.names.values())) and not evaluation.environ.written:
            return False  # such as an alias of a function
        for name, constant in evaluation.names.items():
            scope.bind(name, "")
            if immutable(constant):
                scope.constants[name] = constant
        self._use(*evaluation.environ.read, *evaluation.environ.written)
        for name, value in evaluation.environ.written.items():
            self._values.pop(name, None)
            self._values.update({} if value is None else {name: value})
            self._add(SET, statement, scope, name, value)
        for function, arguments, named in evaluation.filters:
            raises = "error" in (*arguments[:1], named.get("action"))
            self._add(UNKNOWN if raises else FILTER, statement, scope, function, (arguments, named))
        return True

    def _on_other(self, node: Any, scope: Scope, sure: int) -> None:
        branches = isinstance(node, (ast.For, ast.While, ast.ExceptHandler, ast.IfExp, ast.BoolOp, ast.Lambda)) or hasattr(node, "cases")
        self._all(children(node), scope, MAYBE if branches else min(sure, LIKELY))

    def _on_import(self, node: Any, scope: Scope, sure: int) -> None:
        for alias in node.names:
            self._import(alias.name, (), self._where(node, scope), sure)
            top = alias.name.partition(".")[0]
            scope.bind(alias.asname or top, alias.name if alias.asname else top)

    def _on_importfrom(self, node: Any, scope: Scope, sure: int) -> None:
        base = scope.package.rsplit(".", node.level - 1)[0] if node.level else ""
        module = ".".join(filter(None, (base, node.module)))
        self._import(module, tuple(alias.name for alias in node.names), self._where(node, scope), sure)
        for alias in node.names:
            if alias.name != "*":
                scope.bind(alias.asname or alias.name, self._member(module, alias.name))
            elif module in self._scopes:
                for name, origin in list(self._scopes[module].origins.items()):
                    scope.bind(name, origin)

    def _on_if(self, node: Any, scope: Scope, sure: int) -> None:
        test = node.test
        is_main = isinstance(test, ast.Compare) and getattr(test.left, "id", "") == "__name__" and isinstance(test.ops[0], ast.Eq)
        if is_main and _text(test.comparators[0]) == "__main__":
            self._all(node.body if scope.module == "__main__" else node.orelse, scope, sure)
        elif self._origin(test, scope) == "typing.TYPE_CHECKING":
            self._all(node.orelse, scope, sure)
        else:
            self._all(children(node), scope, MAYBE)

    def _on_functiondef(self, node: Any, scope: Scope, sure: int) -> None:
        self._all([*node.args.defaults, *filter(None, node.args.kw_defaults)], scope, sure)
        self._define(node, scope)

    _on_asyncfunctiondef = _on_functiondef

    def _on_classdef(self, node: Any, scope: Scope, sure: int) -> None:
        self._all([*node.bases, *node.body], scope.inner(), min(sure, LIKELY))
        self._define(node, scope)

    def _define(self, node: Any, scope: Scope) -> None:
        for decorator in node.decorator_list:
            self._all([decorator], scope, MAYBE)
            if not isinstance(decorator, ast.Call) and getattr(decorator, "attr", "") not in ("setter", "deleter"):
                self._called(self._origin(decorator, scope), decorator, scope, MAYBE)
        origin = f"{scope.module}.{node.name}@{node.lineno}"
        self._definitions[origin] = node, scope
        scope.bind(node.name, origin)

    def _enter(self, origin: str, sure: int) -> bool:
        """Follows a call into a function or class of the user; returns whether `origin` is one."""
        name, mark, rest = origin.partition("@")
        definition = self._definitions.get(name + mark + rest.partition(".")[0].partition("(")[0])
        if definition and id(definition[0]) not in self._entered:
            node, scope = definition
            self._entered.add(id(node))
            if isinstance(node, ast.ClassDef):
                for base in node.bases:
                    self._called(self._origin(base, scope), base, scope, MAYBE)
                for method in node.body:
                    if isinstance(method, (ast.FunctionDef, ast.AsyncFunctionDef)):
                        self._body(method, scope, LIKELY if method.name == "__init__" and sure else MAYBE)
            else:
                self._body(node, scope, min(sure, LIKELY))
        return bool(definition)

    def _body(self, function: Any, outer: Scope, sure: int) -> None:
        scope = outer.inner()
        scope.origins.update((node.arg, "") for node in descendants(function.args) if isinstance(node, ast.arg))
        self._all(function.body, scope, sure)

    def _on_assign(self, node: Any, scope: Scope, sure: int) -> None:
        self._all([node.value], scope, min(sure, LIKELY))
        origin = self._origin(node.value, scope)
        self._all(node.targets, scope, sure)
        for target in node.targets:
            if isinstance(target, ast.Name):
                scope.bind(target.id, origin)

    def _on_name(self, node: Any, scope: Scope, sure: int) -> None:
        if not isinstance(node.ctx, ast.Load):
            scope.bind(node.id, "")
        elif self._origin(node, scope) == "sys.modules":
            self._add(UNKNOWN, node, scope)

    def _on_global(self, node: Any, scope: Scope, sure: int) -> None:
        for name in node.names:
            self._scopes[scope.module].constants.pop(name, None)

    def _on_attribute(self, node: Any, scope: Scope, sure: int) -> None:
        self._on_other(node, scope, sure)
        owner = self._origin(node.value, scope)
        if self._origin(node, scope) == "sys.modules":
            self._add(UNKNOWN, node, scope)
        elif not isinstance(node.ctx, ast.Load):
            self._add(self._stored(owner, self._origin(node, scope)), node, scope, self._origin(node, scope))

    def _stored(self, owner: str, target: str) -> str:
        """The kind of step that assigns to an attribute or item of the owner."""
        if self._own(owner) or target == "sys.path":
            return ROUTINE
        if "()" in owner or target in ASSIGNABLE or owner.startswith(SETTINGS):
            return SETUP
        if not framework(owner) and package(owner) not in CORE:
            return PATCH if owner == "sys.modules" else UNKNOWN
        of_class = owner.rpartition(".")[2][:1].isupper()  # such a patch reaches all users of the class, whenever they were loaded
        return SETUP if of_class else PATCH

    def _on_compare(self, node: Any, scope: Scope, sure: int) -> None:
        self._all(self._except_modules(children(node), scope), scope, min(sure, LIKELY))

    def _except_modules(self, nodes: Iterable[Any], scope: Scope) -> list[Any]:
        """Without `sys.modules`, where a script only looks at it."""
        return [node for node in nodes if self._origin(node, scope) != "sys.modules"]

    def _on_subscript(self, node: Any, scope: Scope, sure: int) -> None:
        self._on_other(node, scope, sure)
        owner = self._origin(node.value, scope)
        key = node.slice.value if type(node.slice).__name__ == "Index" else node.slice  # Python 3.8 wraps it
        if isinstance(node.ctx, ast.Load):
            self._use(_text(key) if owner == "os.environ" else "")
        elif owner == "os.environ":
            self._vary(_text(key), node, scope)
        else:
            self._add(self._stored(owner, owner), node, scope)

    def _use(self, *variables: str) -> None:
        for variable in variables:
            self.variables.setdefault(variable, len(self.steps))

    def _vary(self, name: str, node: Any, scope: Scope) -> None:
        self._varying.add(name)
        self._use(name)
        self._add(VARY if name else UNKNOWN, node, scope, name)

    def _on_call(self, node: Any, scope: Scope, sure: int) -> None:
        function = self._origin(node.func, scope)
        counts = function in ("builtins.len", "builtins.list", "builtins.set", "builtins.sorted")
        self._all(self._except_modules(children(node), scope) if counts else children(node), scope, min(sure, LIKELY))
        first = node.args[0] if node.args else None
        if function in ENVIRONMENT_WRITERS:
            self._vary(_text(first), node, scope)
        elif function in ("os.environ.update", "os.environ.clear"):
            keys = first.keys if isinstance(first, ast.Dict) else node.args
            for name in [*map(_text, keys), *(keyword.arg or "" for keyword in node.keywords)] or [""]:
                self._vary(name, node, scope)
        elif function in ("os.environ.get", "os.getenv"):
            self._use(_text(first))
        elif function == "builtins.setattr" and self._stored(self._origin(first, scope), "") == PATCH:
            name = "".join(map(_text, node.args[1:2]))
            self._add(PATCH, node, scope, name and f"{self._origin(first, scope)}.{name}")
        elif function == "importlib.import_module" and _text(first)[:1].isalpha():
            self._import(_text(first), (), self._where(node, scope), sure)
        else:
            self._called(function, node, scope, sure)
        for argument in (*node.args, *(keyword.value for keyword in node.keywords)):
            origin = self._origin(argument, scope)
            self._enter(origin, sure)  # a callback
            if origin == "os.environ" and self._own(function):
                self._add(UNKNOWN, node, scope)

    def _called(self, function: str, node: Any, scope: Scope, sure: int) -> None:
        if self._enter(function, sure) or function in HARMLESS_CONSTRUCTORS:
            return
        if any(function == name or function.startswith((name + ".", name + "(")) for name in HARMLESS):
            return
        if "seed" in function.rpartition(".")[2] and package(function) not in ("torch", "numpy"):
            self._add(SEED, node, scope)
        if function == "logging.basicConfig" or function.endswith(".addHandler"):
            self._add(HANDLER, node, scope, value=function == "logging.basicConfig" and sure != MAYBE)
        if function.startswith(PATCHING):
            self._add(PATCH, node, scope)
        elif function in FILTERING and _text(node.args[0] if getattr(node, "args", None) else None) not in ("", "error"):
            self._add(ROUTINE, node, scope, WARNS)  # in a branch, such as one for the ranks that are not the first
        elif function.startswith(INTRUSIVE) or not (self._own(function) or known(function) or framework(function)):
            self._add(UNKNOWN, node, scope)
        elif function in PRINTING:
            files = [self._origin(keyword.value, scope) for keyword in getattr(node, "keywords", ()) if keyword.arg == "file"]
            self._add(ROUTINE, node, scope, PRINTS if not files or files[0].startswith("sys.") else "")
        elif self._own(function) or function.startswith(ROUTINES):
            self._add(ROUTINE, node, scope, LOGS if function.startswith("logging.") else "")
        else:
            self._add(SETUP, node, scope)


def _text(node: Any) -> str:
    """The value of a string literal; empty for any other expression."""
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""
