"""`Patches` keeps what a replaced function was to its callers, and the package wraps other code in no other way."""

from __future__ import annotations

import ast
import inspect
import os
import pickle
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from muster._patching import Patches
from muster._recovery import rank
from processes import ranks

PACKAGE = Path(__file__).resolve().parents[1] / "muster"
# These modules run where the package, or even `functools`, must not be imported.
STANDALONE = ("_before_script", "preload", "read_front_end.py")
WRAPPING = ("wraps", "update_wrapper", "MethodType", "uncompiled")


class Greeter:
    def greet(self, name: str) -> str:
        return f"hello {name}"


def shout(plain: Any, *arguments: Any) -> str:
    return plain(*arguments).upper()


def test_a_wrapped_method_keeps_its_signature_and_pickles_by_name() -> None:
    with Patches() as patches:
        patches.around(Greeter, "greet")(shout)
        assert list(inspect.signature(Greeter().greet).parameters) == ["name"]
        assert pickle.loads(pickle.dumps(Greeter.greet)) is Greeter.greet
        assert pickle.loads(pickle.dumps(Greeter().greet))("you") == "HELLO YOU"
    assert Greeter().greet("you") == "hello you"


def test_a_method_of_pybind11_stays_a_method_and_a_built_in_function_becomes_none() -> None:
    def work(_: int) -> None:
        module = types.SimpleNamespace(absolute=abs)
        with Patches() as patches:
            patches.wrap(dist.ProcessGroup, "size", lambda plain, group: plain(group) + 10)
            patches.wrap(module, "absolute", lambda plain, value: plain(value) + 10)
            assert dist.group.WORLD.size() == 11
            assert type("Holder", (), {"absolute": module.absolute})().absolute(-1) == 11
        assert dist.group.WORLD.size() == 1

    assert ranks(1, work) == [0]


def test_a_wrapper_that_other_code_has_wrapped_stays_and_passes_calls_on() -> None:
    greeter = Greeter()
    with Patches() as patches:
        patches.wrap(greeter, "greet", shout)
        inner = greeter.greet
        greeter.greet = lambda name: inner(name) + "!"
        assert greeter.greet("you") == "HELLO YOU!"
    assert greeter.greet("you") == "hello you!"


def test_the_loader_workers_of_a_rank_call_the_plain_function() -> None:
    def work(_: int) -> None:
        rank.adopt(types.SimpleNamespace(process=os.getpid()))
        rank.PATCHES.wrap(Greeter, "greet", shout)
        for workers, expected in ((0, "HELLO YOU"), (1, "hello you")):
            start = "fork" if workers else None
            loader = torch.utils.data.DataLoader(["you"], None, num_workers=workers, collate_fn=Greeter().greet, multiprocessing_context=start)
            assert list(loader) == [expected]

    assert ranks(1, work) == [0]


def called(node: ast.AST | None) -> str:
    """The last name of the function, if the node is a call."""
    function = node.func if isinstance(node, ast.Call) else None
    return getattr(function, "id", "") or getattr(function, "attr", "")


def attribute_of(node: ast.AST) -> tuple[str, str] | None:
    """The owner and the name in `owner.name`, `vars(owner)[name]`, `getattr(owner, name)` or `setattr(owner, name, value)`."""
    if isinstance(node, ast.Subscript) and called(node.value) == "vars":
        return ast.dump(node.value.args[0]), ast.dump(node.slice)
    if isinstance(node, ast.Attribute):
        return ast.dump(node.value), ast.dump(ast.Constant(node.attr, kind=None))
    if called(node) in ("getattr", "setattr"):
        return ast.dump(node.args[0]), ast.dump(node.args[1])
    return None


def wrapped_by_hand(source: str) -> Iterator[int]:
    """The lines at which a function assigns a wrapper to another object's attribute. This reads only syntax."""
    for function in (each for each in ast.walk(ast.parse(source)) if isinstance(each, ast.FunctionDef)):
        nodes = list(ast.walk(function))
        inner = {each.name for each in nodes[1:] if isinstance(each, ast.FunctionDef)}
        assignments = [(target, each.value) for each in nodes if isinstance(each, ast.Assign) for target in each.targets]
        assignments += [(each, each.args[-1]) for each in nodes if called(each) == "setattr"]
        reads = {attribute_of(each) for each in nodes if all(each is not target for target, _ in assignments)}
        for target, value in assignments:
            attribute = attribute_of(target)
            if attribute is None or getattr(getattr(target, "value", None), "id", None) == "self":
                continue
            parts = [value, *value.args] if isinstance(value, ast.Call) else [value]
            is_decorated = called(value).startswith("_") and list(map(attribute_of, parts[1:2])) == [attribute]
            is_function = any(isinstance(each, ast.Lambda) or getattr(each, "id", None) in inner for each in parts)
            is_wrapper = called(value) in WRAPPING or called(getattr(value, "func", None)) in WRAPPING
            if is_wrapper or (attribute in reads and (is_decorated or is_function)):
                yield target.lineno


def test_the_package_wraps_only_through_patches() -> None:
    files = [file for file in sorted(PACKAGE.rglob("*.py")) if not set(STANDALONE) & set(file.parts)]
    found = {f"{file.relative_to(PACKAGE)}:{line}" for file in files for line in wrapped_by_hand(file.read_text(encoding="utf-8"))}
    assert sorted(found) == []


def test_the_scan_finds_wrappers_but_no_callbacks() -> None:
    source = (
        "def attach(self, kind, name):\n"
        "    plain, other = kind.fit, getattr(kind, name)\n"
        "    def fit(): return plain()\n"
        "    kind.fit = fit\n"
        "    setattr(kind, name, wraps(other)(lambda: other()))\n"
        "    kind.save = _logged(kind.save)\n"
        "    vars(kind)['load'] = uncompiled(self.load)\n"
        "    kind.on_end = lambda: None\n"
        "    kind.count = max(kind.count, 1)\n"
    )
    assert sorted(wrapped_by_hand(source)) == [4, 5, 6, 7]
