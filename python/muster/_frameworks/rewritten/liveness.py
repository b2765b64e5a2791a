"""Which variables a training loop may read after it was entered in the middle. The batch and the model's outputs are usually
not among them, so they are not copied in each step."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Sequence

from .nest import FUNCTIONS, LOOPS, Script

COMPREHENSIONS = (ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)


def live(script: Script, path: list[ast.stmt]) -> set[str]:
    """path: the part of the nest's path that is in one function"""
    names: set[str] = set()
    for statement in path:
        if isinstance(statement, LOOPS):
            names |= _in_next_iteration(statement)
        elif isinstance(statement, ast.With) and statement is not path[-1]:
            names |= _reads(*statement.items)
    return names.union(*(_flow(script.after(statement))[0] for statement in path[1:]))


def live_in_callee(script: Script, path: list[ast.stmt]) -> set[str]:
    """As `live`, in a function that the nest calls."""
    return live(script, path) | _flow(script.after(path[0]))[0]


def results(script: Script, root: ast.stmt) -> set[str]:
    """The variables that the nest assigns and later code reads."""
    around = [root, *(each for each in script.ancestors(root) if isinstance(each, ast.stmt) and not isinstance(each, FUNCTIONS))]
    later = [statement for each in around for statement in script.after(each)]
    functions = [node for node in script.reached(later) if isinstance(node, FUNCTIONS)]
    return names_in([root], ast.Store) & _flow(later)[0].union(*map(free, functions))


def free(function: ast.AST) -> set[str]:
    """The variables of enclosing scopes that a function reads or assigns."""
    nodes = list(ast.walk(function))
    declared = {name for node in nodes if isinstance(node, (ast.Global, ast.Nonlocal)) for name in node.names}
    local = names_in([function], ast.Store) | {node.arg for node in nodes if isinstance(node, ast.arg)}
    return (names_in([function], ast.Load) - local) | declared


def names_in(nodes: Iterable[ast.AST], context: type) -> set[str]:
    return {each.id for node in nodes for each in ast.walk(node) if isinstance(each, ast.Name) and isinstance(each.ctx, context)}


def _in_next_iteration(loop: ast.For | ast.While) -> set[str]:
    body = _flow(loop.body)[0]
    body = body - names_in([loop.target], ast.Store) if isinstance(loop, ast.For) else body | _reads(loop.test)
    return body | _flow(loop.orelse)[0]


def _reads(*nodes: ast.AST) -> set[str]:
    names: set[str] = set()
    for node in nodes:
        if isinstance(node, (*FUNCTIONS, ast.Lambda)):
            names |= free(node)
        elif isinstance(node, COMPREHENSIONS):
            targets = names_in([each.target for each in node.generators], ast.Store)
            names |= (_reads(*ast.iter_child_nodes(node)) - targets) | _reads(node.generators[0].iter)
        elif isinstance(node, ast.Name):
            names |= {node.id} if isinstance(node.ctx, ast.Load) else set()
        else:
            names |= _reads(*ast.iter_child_nodes(node))
            names |= names_in([node.target], ast.Store) if isinstance(node, ast.AugAssign) else set()
    return names


def _flow(block: Sequence[ast.stmt]) -> tuple[set[str], set[str]]:
    """Returns the variables that a block may read before assigning them, and the variables that it assigns for certain."""
    read: set[str] = set()
    assigned: set[str] = set()
    for statement in block:
        reads, assigns = _flow_of(statement)
        read |= reads - assigned
        assigned |= assigns
    return read, assigned


def _flow_of(statement: ast.stmt) -> tuple[set[str], set[str]]:
    if isinstance(statement, ast.If):
        one, other = _flow(statement.body), _flow(statement.orelse)
        return _reads(statement.test) | one[0] | other[0], one[1] & other[1]
    if isinstance(statement, LOOPS):
        return _in_next_iteration(statement) | (_reads(statement.iter) if isinstance(statement, ast.For) else set()), set()
    if isinstance(statement, ast.With):
        bound, (read, assigned) = (
            names_in([item.optional_vars for item in statement.items if item.optional_vars], ast.Store),
            _flow(statement.body),
        )
        return _reads(*statement.items) | (read - bound), bound | assigned
    if isinstance(statement, ast.Try):
        handled = [_flow(each.body)[0] - {each.name or ""} for each in statement.handlers]
        return _flow(statement.body + statement.orelse)[0].union(_flow(statement.finalbody)[0], *handled), set()
    if isinstance(statement, FUNCTIONS):
        return _reads(statement), {statement.name}
    if isinstance(statement, ast.Assign):
        return _reads(statement), names_in(statement.targets, ast.Store)
    if isinstance(statement, ast.AnnAssign) and statement.value:
        return _reads(statement), names_in([statement.target], ast.Store)
    return _reads(statement), set()
