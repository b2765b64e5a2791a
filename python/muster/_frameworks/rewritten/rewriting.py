"""Rewrites a loop nest so that it can be entered in the middle. Line numbers stay as they are. With `L` for the `Loop`::

for attempt in L.attempts(lambda: (step, model)):       # once for each group; the lambda gives access to variables
    with attempt as run, L.entered(run):                # restores
        for item in L.iterate(0, None if L.jumping else range(epochs)):
            if not L.jumping:
                epoch = item
                model.train()
            for item in L.iterate(1, None if L.jumping else loader):
                if not L.jumping:
                    batch = item
                    ...
                    optimizer.step()
                L.after_update()                        # commits; or the jump ends here
                ...
        else:
            L.exhausted()
"""

from __future__ import annotations

import ast
import hashlib
import os
from typing import Any, NamedTuple

from ..._launch.registry import LOOP
from . import liveness
from .nest import FUNCTIONS, LOOPS, Nest, Script, UnsupportedError, find, name_of

ITEM, ATTEMPT, RUN, RUNS = (f"_muster_{name}" for name in ("item", "attempt", "run", "runs"))
FRAMEWORKS = {"Accelerator", "Fabric"}
SWAPS = {"copy_to", "average_parameters"}  # methods of moving averages, which write through `.data`


class Plan(NamedTuple):
    """What the syntax tree says about a nest. All fields are literals, which the rewritten script passes to `Loop`.

    where: the file and line of the outermost loop
    shape: the kinds of statements on the path; a state that was saved with other kinds cannot be resumed
    source: a digest of the file
    frames: the live variables of each function on the path
    shared: the global variables of functions that the nest calls
    attributes: names of the attributes that the script assigns outside constructors
    batch_loop: the batch loop's number among the loops on the path
    direct: no variable changes between the update and the commit
    copies_model: a live variable is assigned a copy of a model or of its state
    loads: the script may resume from checkpoints of its own
    """

    where: str
    shape: str
    source: str
    frames: tuple[tuple[str, ...], ...]
    shared: tuple[str, ...]
    attributes: tuple[str, ...]
    batch_loop: int
    direct: bool
    copies_model: bool
    loads: bool


def rewrite(tree: ast.Module, path: str) -> ast.Module | None:
    """The main script with a nest that can be entered again; None if it has no training loop on Accelerate or Fabric."""
    if not any(name_of(node) in FRAMEWORKS for node in ast.walk(tree)):
        return None
    script = Script(tree)
    try:
        nest = find(script)
    except UnsupportedError as problem:
        block = script.block_of(problem.node)
        block.insert(block.index(problem.node), _statement(problem.node, _call("refuse", describe(problem, path))))
        return tree
    if nest is None:
        return None
    plan = transform(script, nest, path)
    first = next(each for each in tree.body if not _must_be_first(each))
    tree.body.insert(tree.body.index(first), _statement(first, f"{LOOP} = {_call('Loop', *plan)}"))
    return tree


def describe(problem: UnsupportedError, path: str) -> str:
    return f"the loop in {_where(path, problem.node)} cannot be resumed in the middle, because {problem} (muster.elastic takes any loop)"


def transform(script: Script, nest: Nest, path: str) -> Plan:
    """Changes the tree in place."""
    root = nest.path[0]
    frames = _frames(nest.path)
    reached = script.reached([root])
    plan = _plan(script, nest, frames, reached, path)
    places = [(script.block_of(statement), statement) for statement in nest.path]
    for swap in (each for each in reached if isinstance(each, (ast.Expr, ast.With)) and _swaps_weights(each)):
        block = script.block_of(swap)
        block.insert(block.index(swap), _statement(swap, f"{LOOP}.swaps_weights()"))
    loops = [each for each in nest.path[: nest.path.index(nest.batch_loop) + 1] if isinstance(each, LOOPS)]
    for index, (block, statement) in enumerate(places[1:], 1):
        if statement is nest.path[-1]:
            block.insert(
                block.index(statement) + 1, _statement(statement, "pass" if _reads_gradients(script, nest) else f"{LOOP}.after_update()")
            )
            _skip(block, block.index(statement) + 1)
        elif not isinstance(statement, FUNCTIONS):
            _skip(block, block.index(statement))
            if isinstance(statement, ast.If):
                _force(statement, places[index + 1][0] is statement.body)
    for number, loop in enumerate(loops):
        _resumable(loop, number)
    for number, function in enumerate((each for each in nest.path if isinstance(each, FUNCTIONS)), 1):
        calls = _statement(function.body[0], f"{LOOP}.calls({number}, {_access(plan.frames[number])})")
        function.body[:0] = [calls, *_placeholders(function, plan.frames[number])]
    _retried(places[0][0], loops[0], plan)
    return plan


def _plan(script: Script, nest: Nest, frames: list[list[ast.stmt]], reached: list[ast.AST], path: str) -> Plan:
    root = nest.path[0]
    names = [liveness.live(script, frames[0]) | liveness.results(script, root)]
    names += [liveness.live_in_callee(script, frame) for frame in frames[1:]]
    names[0] |= liveness.names_in([root.iter], ast.Load) if isinstance(root, ast.For) else set()
    functions = [node for node in reached if isinstance(node, FUNCTIONS)]
    for frame, live in zip(frames, names):
        owner = list(script.ancestors(frame[0]))[-1]
        live.update(*(liveness.free(each) for each in functions if owner in script.ancestors(each)))
        if frame is not frames[-1]:
            live |= liveness.names_in(frame[-1:], ast.Load)  # the arguments of the call
    constructed = {node for each in script.parents if isinstance(each, FUNCTIONS) and each.name == "__init__" for node in ast.walk(each)}
    stores = [node for node in script.parents if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)]
    copies = [
        node
        for node in reached
        if isinstance(node, ast.Assign) and any(name_of(each) in ("deepcopy", "state_dict") for each in ast.walk(node.value))
    ]
    return Plan(
        where=_where(path, root),
        shape=" ".join(type(each).__name__ for each in nest.path[: nest.path.index(nest.batch_loop) + 1]),
        source=hashlib.blake2b(ast.dump(script.tree).encode(), digest_size=8).hexdigest(),
        frames=tuple(tuple(sorted(each)) for each in names),
        shared=tuple(sorted(set().union(*map(liveness.free, functions)))),
        attributes=tuple(sorted({node.attr for node in stores if node not in constructed})),
        batch_loop=sum(isinstance(each, LOOPS) for each in nest.path[: nest.path.index(nest.batch_loop)]),
        direct=nest.direct and not _reads_gradients(script, nest),
        copies_model=any(
            isinstance(target, ast.Attribute) or name_of(target) in set().union(*names) for node in copies for target in node.targets
        ),
        loads=any("load" in name_of(call.func).split("_") and "dataset" not in name_of(call.func) for call in script.calls),
    )


def _frames(path: list[ast.stmt]) -> list[list[ast.stmt]]:
    frames: list[list[ast.stmt]] = [[]]
    for statement in path:
        if isinstance(statement, FUNCTIONS):
            frames.append([])
        else:
            frames[-1].append(statement)
    return frames


def _reads_gradients(script: Script, nest: Nest) -> bool:
    """Whether the loop reads gradients after the update. They are not kept, so the step then commits at the end of the iteration."""
    inside = nest.path[nest.path.index(nest.batch_loop) + 1 :]
    later = [node for statement in inside for node in script.after(statement)]
    return any(isinstance(node, ast.Attribute) and node.attr == "grad" for node in script.reached(later))


def _swaps_weights(statement: ast.Expr | ast.With) -> bool:
    calls = [statement.value] if isinstance(statement, ast.Expr) else [item.context_expr for item in statement.items]
    return any(name_of(call) in SWAPS for call in calls)


def _skip(block: list[ast.stmt], count: int) -> None:
    """A jump skips the first statements of the block."""
    if count:
        guard = _statement(block[0], f"if not {LOOP}.jumping: pass")
        guard.body, block[:count] = block[:count], [guard]


def _force(statement: ast.If, into_body: bool) -> None:
    test = _statement(statement, f"{LOOP}.jumping or _" if into_body else f"not {LOOP}.jumping and _").value
    test.values[1], statement.test = statement.test, test


def _resumable(loop: ast.For | ast.While, number: int) -> None:
    if isinstance(loop, ast.While):
        test = _statement(loop, f"{LOOP}.repeats({number}) or _").value
        test.values[1], loop.test = loop.test, test
        return
    header = _statement(loop, f"{LOOP}.iterate({number}, None if {LOOP}.jumping else _)").value
    if number == 0 and isinstance(loop.iter, ast.Call) and name_of(loop.iter) == "range":
        header.args[1] = loop.iter  # a resumed run may have been given more epochs
    else:
        header.args[1].orelse = loop.iter
    assignment = _statement(loop, f"if not {LOOP}.jumping: _ = {ITEM}")
    assignment.body[0].targets = [loop.target]
    loop.target, loop.iter = _statement(loop, f"{ITEM} = 0").targets[0], header
    loop.body.insert(0, assignment)


def _retried(block: list[ast.stmt], root: ast.For | ast.While, plan: Plan) -> None:
    attempts = _statement(
        root,
        f"for {ATTEMPT} in {LOOP}.attempts({_access(plan.frames[0])}):\n with {ATTEMPT} as {RUN}, {LOOP}.entered({RUN}) as {RUNS}:\n  if {RUNS}: pass"
        f"\nelse:\n {ATTEMPT} = {RUN} = None",  # the script may delete its model
    )
    attempts.body[0].body[0].body = [*_placeholders(root, plan.frames[0]), root]
    returns = _Returns()
    returns.visit(root)
    if returns.found:
        block.insert(block.index(root) + 1, _statement(root, f"if {LOOP}.result: return {LOOP}.result[0]"))
    if not root.orelse:
        root.orelse.append(_statement(root, f"{LOOP}.exhausted()"))
    block[block.index(root)] = attempts


class _Returns(ast.NodeTransformer):
    """Replaces the `return` statements of the function that has the outermost loop."""

    found = False

    def visit(self, node: ast.AST) -> Any:
        if not isinstance(node, ast.Return):
            return node if isinstance(node, FUNCTIONS) else self.generic_visit(node)
        call, self.found = _statement(node, f"{LOOP}.returns()"), True
        call.value.args = [node.value] if node.value else []
        return call


def _placeholders(statement: ast.stmt, live: tuple[str, ...]) -> list[ast.stmt]:
    """A variable that is not restored must exist all the same if the loop deletes it."""
    deleted = sorted(liveness.names_in([statement], ast.Del) - set(live))
    return [_statement(statement, f"if {LOOP}.jumping: {name} = None") for name in deleted]


def _access(names: tuple[str, ...]) -> str:
    """A function whose closure has a cell for each of these variables that is local."""
    return f"lambda: [{', '.join(names)}]"


def _call(name: str, *literals: Any) -> str:
    return f"__import__('importlib').import_module('{__package__}.loop').{name}(*{literals!r})"


def _statement(place: ast.stmt, text: str) -> Any:
    statement: ast.stmt = ast.parse(text).body[0]
    for node in ast.walk(statement):
        if isinstance(node, (ast.stmt, ast.expr)):
            node.lineno = node.end_lineno = place.lineno
            node.col_offset = node.end_col_offset = place.col_offset
    return statement


def _must_be_first(statement: ast.stmt) -> bool:
    docstring = isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
    return docstring or (isinstance(statement, ast.ImportFrom) and statement.module == "__future__")


def _where(path: str, statement: ast.stmt) -> str:
    return f"{os.path.basename(path)}:{statement.lineno}"
