"""The list of Lightning's private names is true and complete, and a release that lacks a name is not recovered in place."""

from __future__ import annotations

import ast
import importlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import lightning
import muster
import pytest
from muster._frameworks.lightning import LightningAdapter
from muster._frameworks.lightning.package import FABRICS
from muster._frameworks.rewritten import on_fabric
from muster._private_names import has, torchmetrics
from muster._private_names import lightning as names
from muster.adapters import _groups

PACKAGE = Path(muster.__file__).parent
SOURCES = [*PACKAGE.glob("_frameworks/lightning/*.py"), PACKAGE / "_own_checkpoints/lightning_saves.py", PACKAGE / "_frameworks/rewritten/on_fabric.py"]
OF_TRAINER = (names.TRAINER, names.POSITION, names.SNAPSHOTS, names.SAVE_AT_STOP, names.CHECKPOINT_LAYOUT)
OF_FABRIC = (names.FABRIC, names.FABRIC_STEPS, names.CHECKPOINT_LAYOUT)
OF_OTHERS = {"_NormBase", "_get_file_writer", "_exit", "_run", "_checkpoint", "_replace"}  # not Lightning's


@pytest.mark.parametrize(("trainer", "fabric"), FABRICS.items())
def test_both_packages_have_every_name(trainer: str, fabric: str) -> None:
    entries = [entry for table in OF_TRAINER for entry in names.entries(trainer, table)]
    entries += [entry for table in OF_FABRIC for entry in names.entries(fabric, table)]
    assert [entry for entry in (*entries, *torchmetrics.METRIC) if not has(entry)] == []


def used(source: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(source.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") != "self":
            yield node.attr
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def test_every_private_name_in_the_sources_is_listed() -> None:
    listed = set(re.findall(r"\w+", str([*OF_TRAINER, *OF_FABRIC, names.OPTIONAL, torchmetrics.METRIC])))
    private = {name for source in SOURCES for name in used(source) if re.fullmatch(r"_[A-Za-z]\w*", name)}
    assert "_fit_impl" in private
    assert private - listed - OF_OTHERS == set()


@pytest.mark.parametrize("package", FABRICS)
def test_a_missing_name_counts_only_once_the_script_calls_fit(package: str, monkeypatch: pytest.MonkeyPatch) -> None:
    root: Any = importlib.import_module(package)
    reasons: list[str] = []
    monkeypatch.delattr(root.Trainer, "_run_sanity_check")
    monkeypatch.setattr(root.Trainer, "fit", lambda _, model: f"fitted {model}")
    with mock.patch.multiple(_groups, active=lambda: not reasons, restart_as_whole=reasons.append):
        LightningAdapter(root).install()
        assert reasons == []
        assert root.Trainer.fit(mock.Mock(), "it") == "fitted it"
    assert reasons == [f"{package} {root.__version__} has no Trainer._run_sanity_check, which Muster relies on"]


def test_fabric_is_taken_by_its_names_and_not_by_its_version(monkeypatch: pytest.MonkeyPatch) -> None:
    fabric = on_fabric.OnFabric(lightning.Fabric(accelerator="cpu", devices=1), "lightning.fabric")
    for module in (lightning, lightning.fabric):
        monkeypatch.setattr(module, "__version__", "9.0")
    assert fabric.objection() is None

    wrappers = sys.modules["lightning.fabric.wrappers"]
    monkeypatch.delattr(wrappers, "_FabricDataLoader")
    on_fabric.install(wrappers)
    assert fabric.objection() == "lightning.fabric 9.0 has no _FabricDataLoader._dataloader, which Muster relies on"
