"""Each private name of another library that the package uses is in a list of `muster/_private_names`.

The scan reads only syntax, so it takes a name for Muster's own if Muster defines it anywhere, and for listed if any list has it.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1] / "muster"
LISTS = "_private_names"
PRIVATE = re.compile(r"\b_[A-Za-z]\w*")
OF_NAMED_TUPLES = {"_asdict", "_fields", "_replace"}  # public


def defined(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            yield node.name
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            yield node.id
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and getattr(node.value, "id", None) == "self":
            yield node.attr


def used(node: ast.AST) -> str:
    """An attribute, an import, or a string that is nothing but a name."""
    if isinstance(node, ast.Attribute):
        return node.attr
    if isinstance(node, (ast.Import, ast.ImportFrom)):
        return " ".join([getattr(node, "module", None) or "", *(alias.name for alias in node.names)])
    text = node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""
    return text if re.fullmatch(r"[\w.]+(?<!_)", text) else ""


def unlisted(package: Path) -> list[str]:
    trees = {file.relative_to(package): ast.parse(file.read_text(encoding="utf-8")) for file in sorted(package.rglob("*.py"))}
    known = {part for file in trees for part in file.with_suffix("").parts} | OF_NAMED_TUPLES
    for file, tree in trees.items():
        known.update(defined(tree))
        if file.parts[0] == LISTS:
            known.update(PRIVATE.findall(" ".join(str(node.value) for node in ast.walk(tree) if isinstance(node, ast.Constant))))
    found = []
    for file, tree in trees.items():
        nodes = list(ast.walk(tree))
        fragments = {part for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values}
        for node in (each for each in nodes if each not in fragments):
            names = [name for name in PRIVATE.findall(used(node)) if name not in known and not name.startswith("_muster")]
            found += [f"{file}:{node.lineno}: {name}" for name in names]
    return sorted(found)


def test_every_private_name_of_another_library_is_listed() -> None:
    assert unlisted(PACKAGE) == []


def test_the_scan_finds_attributes_imports_and_strings(tmp_path: Path) -> None:
    (tmp_path / LISTS).mkdir()
    (tmp_path / LISTS / "library.py").write_text('NAMES = ("library:Trainer._listed",)')
    (tmp_path / "adapter.py").write_text(
        "from library._module import _function\n"
        "class Adapter(Trainer):\n"
        "    def _own(self, other):\n"
        "        self._kept = other._own, other._kept, other._listed, other.__class__, self._inherited\n"
        "        other._assigned = getattr(other, '_by_string')\n"
    )
    expected = ["1: _function", "1: _module", "4: _inherited", "5: _assigned", "5: _by_string"]
    assert unlisted(tmp_path) == [f"adapter.py:{each}" for each in expected]
