"""The layers of the package, and the module names that stored pickles and existing scripts use."""

from __future__ import annotations

import ast
import importlib
import pickle
import subprocess
import sys
from pathlib import Path

import muster
import pytest
import torch
from muster._aliases import ALIASES
from muster._data.layout import Batch
from muster._frameworks.rewritten import passes
from muster._state import records
from muster._tensors.skeleton import Place

PYTHON = Path(__file__).resolve().parents[1]

# The modules of these packages run where the package must not be loaded, and import each other by top-level names.
STANDALONE = ("_before_script", "preload")
# A package or a public module imports only itself and the layers before it.
LAYERS = [
    *STANDALONE,
    *("_private_names", "_patching", "_overhead", "_data", "_agent", "_tensors", "_groups", "_state", "_objects", "_snapshots"),
    *("_checks", "_position", "_rehearsal", "_in_place", "_recovery", "_identity", "_own_checkpoints", "_step_counting", "_background_saves"),
    *("_loggers", "optim", "checkpoint", "steps", "run", "elastic", "measure", "_launch", "adapters", "_frameworks", "deepspeed"),
    *("_aliases", "__init__", "_preflight", "_leaving"),
]


def imports(root: Path) -> dict[str, set[str]]:
    """For each module, the modules of the package that it imports: also in functions, and for type checkers."""
    files = {".".join(file.relative_to(root).with_suffix("").parts): file for file in (root / "muster").rglob("*.py")}

    def module(name: str) -> str | None:
        names = name, f"{name}.__init__", *(f"muster.{folder}.{name}" for folder in STANDALONE if name.startswith("muster_"))
        return next((each for each in names if each in files), None)

    found = {}
    for name, file in files.items():
        targets = set()
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import):
                targets |= {module(alias.name) for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                base = ".".join(filter(None, [*name.split(".")[: -node.level], node.module]))
                targets |= {module(f"{base}.{alias.name}") or module(base) for alias in node.names}
        found[name] = targets - {None}
    return found


def in_cycles(graph: dict[str, set[str]]) -> list[str]:
    def reached(start: str) -> set[str]:
        seen, waiting = set(), [start]
        while waiting:
            new = graph[waiting.pop()] - seen
            seen |= new
            waiting += new
        return seen

    return sorted(name for name in graph if name in reached(name))


def layer(module: str) -> int:
    return LAYERS.index(module.split(".")[1])


def test_there_is_no_import_cycle() -> None:
    assert in_cycles(imports(PYTHON)) == []


def test_a_cycle_is_found(tmp_path: Path) -> None:
    (tmp_path / "muster" / "low").mkdir(parents=True)
    (tmp_path / "muster" / "top.py").write_text("from .low import one")
    (tmp_path / "muster" / "other.py").write_text("import muster.top")
    (tmp_path / "muster" / "low" / "one.py").write_text("def f():\n    from ..top import Run")
    assert in_cycles(imports(tmp_path)) == ["muster.low.one", "muster.top"]


def test_imports_by_top_level_names_are_seen() -> None:
    assert {"muster._before_script.muster_hooks", "muster.preload.muster_parent"} <= imports(PYTHON)["muster.preload.sitecustomize"]


def test_no_package_imports_a_higher_one() -> None:
    upward = [(name, target) for name, targets in imports(PYTHON).items() for target in targets if layer(target) > layer(name)]
    assert upward == []


def test_an_alias_is_the_module_itself() -> None:
    for alias, name in ALIASES.items():
        assert importlib.import_module(f"muster.{alias}") is getattr(muster, alias) is sys.modules[f"muster.{name}"]


def test_a_stored_pickle_loads_in_a_process_that_has_not_imported_muster() -> None:
    place = b"cmuster.skeleton\nPlace\n)\x81}Vname\nVmodel/w\nsb."
    tensor = b"cmuster.records\n_tensor\n(C\x02\x07\x09Vuint8\n(K\x02tI00\ntR."
    code = f"import pickle; print(pickle.loads({place!r}).name, pickle.loads({tensor!r}).tolist())"
    assert subprocess.check_output([sys.executable, "-c", code], cwd=PYTHON, text=True) == "model/w [7, 9]\n"


@pytest.mark.parametrize("package", [b"muster.adapters._loops", b"muster._frameworks.loops"])
def test_a_stored_pass_over_a_loader_names_the_class_itself(package: bytes) -> None:
    assert pickle.loads(b"c" + package + b".passes\nPass\n.") is passes.Pass


@pytest.mark.parametrize(
    ("value", "module"),
    [
        (Place("w", torch.ones(1)), b"muster.skeleton"),
        (torch.ones(1), b"muster.records"),
        (muster.Part(torch.ones(1), [2], [0]), b"muster.parts"),
        (Batch(8, 2, 2), b"muster.layout"),
    ],
)
def test_new_pickles_do_not_name_the_private_packages(value: object, module: bytes) -> None:
    stored = records.dumps(value)
    assert module in stored
    assert b"muster._" not in stored
    assert type(pickle.loads(stored)) is type(value)


def test_the_files_that_stack_frames_are_matched_against_exist() -> None:
    from muster._agent.watch import HOST_BARRIER, SAVES
    from muster._groups.hang_detection import LEAVES

    assert [name for name in (*SAVES, HOST_BARRIER, LEAVES) if not Path(f"{PYTHON}{name}").exists()] == []
