"""What a script does with a rank or a world size that it reads, as far as the statement itself shows."""

from __future__ import annotations

import ast
import functools
import itertools
import linecache
import re
from types import FrameType

from .record import Tie

# A new process loses nothing by having made these calls with another rank, or by having skipped them.
LOGGING = re.compile(
    r"(.*\.)?(print|pprint|warn|set_verbosity\w*|(en|dis)able_progress_bars?|makedirs|mkdir)"
    r"|(.*\.)?_*(log|logger|logging|LOG|LOGGER)(\(\)|\.getLogger\(\))?\.(debug|info|warning|error|log)"
)
CONVERSIONS = ("int", "bool", "os.getenv", "getenv", "os.environ.get", "environ.get")
NOT_DISTRIBUTED = {-1, "-1", None}


def tie_at(frame: FrameType, tie: Tie) -> Tie | None:
    """The tie that the read in this frame makes; None if the value only goes into a message.

    tie: that of the value itself"""
    chain = _chain(frame)
    for node, parent in zip(chain, chain[1:]):
        if isinstance(parent, ast.Compare) and tie is not Tie.MAIN and _only_converted(chain[: chain.index(parent)]):
            compared = _compared(parent, node, tie)
            if compared is None:
                return None
            tie = compared
        if _logs(parent) or (isinstance(parent, ast.keyword) and parent.arg == "disable"):  # of a progress bar
            return None
        if isinstance(parent, ast.If):
            return None if _only_logs(parent) else tie
        if isinstance(parent, (ast.Return, ast.Lambda)) and frame.f_back and _only_converted(chain[: chain.index(parent)], ast.Compare):
            return tie_at(frame.f_back, tie)
        if isinstance(parent, ast.stmt):
            return None if _only_logs(parent) else tie
    return tie


def _chain(frame: FrameType) -> list[ast.AST]:
    """The expression that is being evaluated, and the nodes around it. Before Python 3.11 only the statement is known."""
    code, line = frame.f_code, frame.f_lineno
    span = None
    if hasattr(code, "co_positions"):
        first, last, start, end = next(itertools.islice(code.co_positions(), frame.f_lasti // 2, None))
        if first is not None and last is not None and start is not None and end is not None:
            span = (first, start), (last, end)

    def contains(node: ast.AST) -> bool:
        if not isinstance(node, (ast.expr, ast.stmt)):
            return any(map(contains, ast.iter_child_nodes(node)))
        if span is None:
            return isinstance(node, ast.stmt) and node.lineno <= line <= (node.end_lineno or 0)
        return (node.lineno, node.col_offset) <= span[0] and span[1] <= (node.end_lineno or 0, node.end_col_offset or 0)

    chain: list[ast.AST] = []
    node = _tree(code.co_filename)
    while node:
        chain.insert(0, node)
        node = next(filter(contains, ast.iter_child_nodes(node)), None)
    return chain[:1] + chain if chain and isinstance(chain[0], ast.stmt) else chain


@functools.lru_cache(maxsize=None)
def _tree(path: str) -> ast.AST | None:
    try:
        return ast.parse("".join(linecache.getlines(path)))
    except (SyntaxError, ValueError):
        return None


def _only_converted(nodes: list[ast.AST], *also: type) -> bool:
    """Whether the nodes around the first one pass its value on."""
    return all(isinstance(node, also) or (isinstance(node, ast.Call) and _name(node.func) in CONVERSIONS) for node in nodes[1:])


def _compared(comparison: ast.Compare, read: ast.AST, tie: Tie) -> Tie | None:
    if len(comparison.ops) > 1:
        return tie
    try:
        other = ast.literal_eval(comparison.comparators[0] if read is comparison.left else comparison.left)
        constants = set(other) if isinstance(other, (tuple, list, set)) else {other}
    except (ValueError, TypeError):
        return tie
    if constants <= NOT_DISTRIBUTED or (tie is Tie.SIZE and constants <= {1, "1"}):  # a single process is a case of its own
        return None
    return Tie.MAIN if tie is Tie.RANK and constants <= NOT_DISTRIBUTED | {0, "0"} else tie


def _logs(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and bool(LOGGING.fullmatch(_name(node.func)))


def _only_logs(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.If):
        return all(map(_only_logs, statement.body + statement.orelse))
    return isinstance(statement, ast.Pass) or (isinstance(statement, ast.Expr) and _logs(statement.value))


def _name(node: ast.AST) -> str:
    if isinstance(node, ast.Attribute):
        return f"{_name(node.value)}.{node.attr}"
    if isinstance(node, ast.Call):
        return f"{_name(node.func)}()"
    return node.id if isinstance(node, ast.Name) else "?"
