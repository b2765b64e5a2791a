"""Finds the statements that lead from a script's outermost training loop to its optimizer's update."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from typing import NamedTuple

LOOPS = (ast.For, ast.While)
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
SIMPLE = (ast.Expr, ast.Assign, ast.AnnAssign, ast.AugAssign, ast.Return)
CONDITIONAL = (ast.IfExp, ast.BoolOp, ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)

# Models and optimizers have these methods too, so only `self.train()` is taken to call the script's method of that name.
COMMON_METHODS = {"train", "eval", "step", "backward", "forward", "update"}
SET_UP = {"Accelerator", "Fabric", "prepare", "prepare_model", "prepare_optimizer", "setup", "setup_module", "setup_optimizers"}


class UnsupportedError(Exception):
    """A training loop has a shape that cannot be entered in the middle."""

    def __init__(self, node: ast.stmt, problem: str) -> None:
        super().__init__(problem)
        self.node = node


class Nest(NamedTuple):
    """path: from the outermost loop to the statement with the update; a function follows the statement that calls it
    batch_loop: the innermost loop on the path
    direct: the last statement is the only update, and does nothing else
    """

    path: list[ast.stmt]
    batch_loop: ast.stmt
    direct: bool


class Script:
    """A syntax tree with the parent of each node, and the calls between its functions, which are matched by name."""

    def __init__(self, tree: ast.Module) -> None:
        self.tree = tree
        self.parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}
        self.calls = [node for node in self.parents if isinstance(node, ast.Call)]
        self._definitions: dict[tuple[str, bool], list[ast.stmt]] = {}
        for node, parent in self.parents.items():
            if isinstance(node, (*FUNCTIONS, ast.ClassDef)):
                self._definitions.setdefault((node.name, isinstance(parent, ast.ClassDef)), []).append(node)

    def named_by(self, node: ast.AST) -> list[ast.stmt]:
        """The functions and classes of the script that an expression may stand for."""
        if isinstance(node, ast.Name):
            return self._definitions.get((node.id, False), [])
        if isinstance(node, ast.Attribute) and (node.attr not in COMMON_METHODS or name_of(node.value) == "self"):
            return self._definitions.get((node.attr, True), [])
        return []

    def reached(self, nodes: Iterable[ast.AST]) -> list[ast.AST]:
        """All nodes below the given nodes, and below the functions and classes that they name."""
        found: dict[ast.AST, None] = {}
        waiting = list(nodes)
        while waiting:
            node = waiting.pop()
            if node not in found:
                found[node] = None
                waiting += [*ast.iter_child_nodes(node), *self.named_by(node)]
        return list(found)

    def ancestors(self, node: ast.AST) -> Iterator[ast.AST]:
        """Inside out, up to and including the function that contains the node."""
        while node in self.parents:
            node = self.parents[node]
            yield node
            if isinstance(node, FUNCTIONS):
                return

    def block_of(self, statement: ast.AST) -> list[ast.stmt]:
        blocks = (value for _, value in ast.iter_fields(self.parents[statement]) if isinstance(value, list))
        return next(block for block in blocks if statement in block)

    def after(self, statement: ast.stmt) -> list[ast.stmt]:
        """The later statements of its block."""
        block = self.block_of(statement)
        return block[block.index(statement) + 1 :]

    def callers(self, function: ast.AST) -> list[ast.Call]:
        return [call for call in self.calls if function in self.named_by(call.func)]


def name_of(node: ast.AST) -> str:
    """The last name in `a`, `x.a`, `a[i]` or `a()`."""
    while isinstance(node, (ast.Subscript, ast.Call)):
        node = node.value if isinstance(node, ast.Subscript) else node.func
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def find(script: Script) -> Nest | None:
    """Returns None if no loop runs a backward pass and an update. Raises UnsupportedError."""
    by_loop: dict[ast.stmt, list[list[ast.stmt]]] = {}
    for chain in (chain for call in script.calls if _is_update(call) for chain in _chains(script, call, ())):
        loops = [each for each in chain if isinstance(each, LOOPS) and _calls(script, each, {"backward"})]
        if loops:
            by_loop.setdefault(loops[-1], []).append(chain)
    if not by_loop:
        return None
    batch_loop, *others = sorted(by_loop, key=lambda loop: loop.lineno)
    if others:
        raise UnsupportedError(batch_loop, f"the loop in line {others[0].lineno} also updates parameters")
    chains = by_loop[batch_loop]
    last = max(chains, key=lambda chain: [each.lineno for each in chain])
    outer = _from_root(last, batch_loop)
    if any(_from_root(chain, batch_loop) != outer for chain in chains):
        raise UnsupportedError(batch_loop, "it is called from several places")
    _check(script, outer)
    inner = _towards_update(script, last[last.index(batch_loop) + 1 :], chains)
    direct = len(chains) == 1 and inner[-1] is last[-1] and isinstance(last[-1], ast.Expr)
    return Nest([*outer, *inner], batch_loop, direct)


def _is_update(call: ast.Call) -> bool:
    """A wrong guess costs no exactness: a step commits only after an optimizer has really run."""
    if not isinstance(call.func, ast.Attribute):
        return False
    owner = name_of(call.func.value).lower()
    if "scaler" in owner:
        return call.func.attr in ("step", "update")
    return call.func.attr == "step" and is_optimizer_name(owner)


def is_optimizer_name(name: str) -> bool:
    name = name.lower()
    return "sched" not in name and any(word in name for word in ("opt", "adam", "sgd"))


def _calls(script: Script, node: ast.AST, names: set[str]) -> bool:
    return any(isinstance(each, ast.Call) and name_of(each.func) in names for each in script.reached([node]))


def _chains(script: Script, call: ast.Call, below: tuple[ast.stmt, ...]) -> Iterator[list[ast.stmt]]:
    """For each way in which the script gets to this call, the statements around it, outside in."""
    around = [each for each in script.ancestors(call) if isinstance(each, ast.stmt)][::-1]
    callers = script.callers(around[0]) if isinstance(around[0], FUNCTIONS) and around[0] not in below else []
    for caller in callers:
        yield from _chains(script, caller, (*around, *below))
    if not callers:
        yield [*around, *below]


def _from_root(chain: list[ast.stmt], batch_loop: ast.stmt) -> list[ast.stmt]:
    root = next(index for index, each in enumerate(chain) if isinstance(each, LOOPS))
    return chain[root : chain.index(batch_loop) + 1]


def _check(script: Script, path: list[ast.stmt]) -> None:
    root = path[0]
    if _calls(script, root, SET_UP):
        raise UnsupportedError(root, "it sets up models or optimizers")
    if _calls(script, root, {"locals", "globals", "exec"}):
        raise UnsupportedError(root, "it looks variables up by name")
    for node in script.reached([root]):
        if (
            isinstance(node, ast.Try)
            and any(map(_swallows, node.handlers))
            and any(_calls(script, each, {"backward"}) for each in node.body)
        ):
            raise UnsupportedError(root, f"the `try` in line {node.lineno} would hide the failure of another rank")
    functions = [each for each in (*script.ancestors(root), *path) if isinstance(each, FUNCTIONS)]
    if any(isinstance(node, (ast.Yield, ast.YieldFrom, ast.Await)) for each in functions for node in ast.walk(each)):
        raise UnsupportedError(root, "it is part of a generator")
    for statement, inner in zip(path, path[1:]):
        if isinstance(inner, FUNCTIONS):
            fits = _is_plain_call(script, statement, inner)
        else:
            fits = isinstance(statement, FUNCTIONS) or _can_enter(statement, inner)
        if not fits:
            raise UnsupportedError(root, f"the statement in line {statement.lineno} cannot be entered in the middle")


def _swallows(handler: ast.ExceptHandler) -> bool:
    caught = {name_of(each) for each in ast.walk(handler.type)} if handler.type else {"BaseException"}
    return bool(caught & {"BaseException", "Exception", "RuntimeError"}) and not any(
        isinstance(each, ast.Raise) for each in ast.walk(handler)
    )


def _can_enter(statement: ast.stmt, inner: ast.stmt) -> bool:
    """A `with` is entered again, which would truncate a file. A `finally` would run when the group ends."""
    if isinstance(statement, ast.With):
        return all(item.optional_vars is None and name_of(item.context_expr) != "open" for item in statement.items)
    return isinstance(statement, ast.If) or (isinstance(statement, LOOPS) and inner in statement.body)


def _is_plain_call(script: Script, statement: ast.stmt, function: ast.stmt) -> bool:
    """Whether the statement does nothing before it calls the function, so that it can run a second time."""
    callers = script.callers(function)
    if len(callers) != 1 or not isinstance(statement, SIMPLE):
        return False
    around = [callers[0], *script.ancestors(callers[0])]
    others = [each for each in ast.walk(statement) if isinstance(each, ast.Call) and each not in around]
    return all(name_of(each.func) == "len" for each in others) and not any(isinstance(each, CONDITIONAL) for each in around)


def _towards_update(script: Script, inside: list[ast.stmt], chains: list[list[ast.stmt]]) -> list[ast.stmt]:
    """Descends from the body of the batch loop, but not into a branch whose alternative has an update too."""
    path = inside[:1]
    for statement, inner in zip(inside, inside[1:]):
        if not isinstance(statement, (ast.If, ast.With)) or not _can_enter(statement, inner):
            break
        if any(chain[chain.index(statement) + 1] not in script.block_of(inner) for chain in chains if statement in chain):
            break
        path.append(inner)
    return path
