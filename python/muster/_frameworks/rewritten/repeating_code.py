"""Decides from a generator's source whether the generator keeps any state about single batches. Pure."""

from __future__ import annotations

import ast
import functools
import inspect
import textwrap
import tokenize
import types

CALLS_BETWEEN_PASSES = {"iter", "range", "count", "hasattr", "isinstance", "getattr", "set_epoch", "print", "debug", "info", "warning"}


@functools.lru_cache(maxsize=None)
def only_repeats(code: types.CodeType) -> bool:
    """Whether the generator would arrive at the same point if all passes before the current one were empty."""
    try:
        function = ast.parse(textwrap.dedent(inspect.getsource(code))).body[0]
    except (OSError, SyntaxError, IndexError, tokenize.TokenError):  # as for a generator expression
        return False
    return isinstance(function, ast.FunctionDef) and function.name == code.co_name and _between_passes(function.body)


def _between_passes(statements: list[ast.stmt]) -> bool:
    return all(map(_is_between_passes, statements))


def _is_between_passes(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.For) and isinstance(statement.iter, (ast.Name, ast.Attribute)):
        return not statement.orelse and _for_each_batch(statement.body, _stored(statement.target))
    if isinstance(statement, ast.For):
        return _is_plain(statement.iter) and not statement.orelse and _between_passes(statement.body)
    if isinstance(statement, ast.While):
        is_endless = isinstance(statement.test, ast.Constant)
        return is_endless and (_fetches_until_spent(statement.body) or _between_passes(statement.body))
    if isinstance(statement, ast.If):
        return _is_plain(statement.test) and _between_passes([*statement.body, *statement.orelse])
    if isinstance(statement, ast.Expr) and isinstance(statement.value, ast.YieldFrom):
        return isinstance(statement.value.value, (ast.Name, ast.Attribute))
    return isinstance(statement, (ast.Assign, ast.AugAssign, ast.Expr, ast.Pass)) and _is_plain(statement)


def _fetches_until_spent(body: list[ast.stmt]) -> bool:
    """`try: yield next(batches)`, and `except StopIteration:` with the next pass."""
    attempt = body[0]
    if len(body) != 1 or not isinstance(attempt, ast.Try) or attempt.finalbody or len(attempt.handlers) != 1:
        return False
    handler = attempt.handlers[0]
    is_end = isinstance(handler.type, ast.Name) and handler.type.id == "StopIteration"
    return is_end and _for_each_batch([*attempt.body, *attempt.orelse], set()) and _between_passes(handler.body)


def _for_each_batch(body: list[ast.stmt], bound: set[str]) -> bool:
    """Assignments that use nothing of the batch before, and then one `yield`."""
    *assignments, last = body
    if not (isinstance(last, ast.Expr) and isinstance(last.value, ast.Yield) and all(isinstance(each, ast.Assign) for each in assignments)):
        return False
    nodes = [node for each in body for node in ast.walk(each)]
    if sum(isinstance(node, (ast.Yield, ast.YieldFrom, ast.NamedExpr)) for node in nodes) != 1:
        return False
    targets = [_stored(*each.targets) for each in assignments if isinstance(each, ast.Assign)]
    for number, assignment in enumerate(assignments):
        used = {node.id for node in ast.walk(assignment) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)}
        if used & set().union(*targets[number:]) - bound:
            return False
        bound = bound | targets[number]
    return True


def _is_plain(tree: ast.AST) -> bool:
    """Whether the code may run again: it yields nothing, changes only local variables and epochs, and draws no random numbers."""
    for node in ast.walk(tree):
        is_write = isinstance(node, (ast.Attribute, ast.Subscript)) and not isinstance(node.ctx, ast.Load)
        is_other_call = isinstance(node, ast.Call) and getattr(node.func, "attr", getattr(node.func, "id", "")) not in CALLS_BETWEEN_PASSES
        if is_write or is_other_call or isinstance(node, (ast.Yield, ast.YieldFrom)):
            return False
    return True


def _stored(*targets: ast.expr) -> set[str]:
    return {node.id for each in targets for node in ast.walk(each) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
