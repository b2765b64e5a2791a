"""Whether a line of a script refuses a path that exists, or looks for a free one. Pure."""

from __future__ import annotations

import ast

CHECKS = ("exists", "lexists", "isdir", "isfile", "is_dir", "is_file", "listdir", "iterdir", "glob", "rglob")
EXITS = ("exit", "quit")


def refuses(source: str, line: int) -> bool:
    try:
        nodes = ast.walk(ast.parse(source))
    except (SyntaxError, ValueError):
        return False
    tests = (each for each in nodes if isinstance(each, (ast.If, ast.While, ast.Assert)))
    found = next((each for each in tests if each.test.lineno <= line <= (each.test.end_lineno or 0)), None)
    if found is None:
        return False
    if isinstance(found, ast.Assert):
        return True
    return not _is_negated(found.test) and (isinstance(found, ast.While) or any(map(_gives_up, found.body)))


def _is_negated(test: ast.expr) -> bool:
    negations = (each for each in ast.walk(test) if isinstance(each, ast.UnaryOp) and isinstance(each.op, ast.Not))
    return any(_called(each) in CHECKS for negation in negations for each in ast.walk(negation))


def _gives_up(statement: ast.stmt) -> bool:
    """A plain `return` is also how a script leaves out work that it has cached."""
    if isinstance(statement, ast.Return) and statement.value:
        value = statement.value.operand if isinstance(statement.value, ast.UnaryOp) else statement.value
        return isinstance(value, ast.Constant) and type(value.value) is int and value.value != 0
    return isinstance(statement, ast.Raise) or (isinstance(statement, ast.Expr) and _called(statement.value) in EXITS)


def _called(node: ast.AST) -> str:
    return str(getattr(node.func, "attr", getattr(node.func, "id", ""))) if isinstance(node, ast.Call) else ""
