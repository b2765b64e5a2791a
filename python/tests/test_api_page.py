"""docs/reference/python-api.md says what the docstrings say."""

import inspect
import runpy
from pathlib import Path

import muster.adapters

SCRIPT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts" / "python_api.py"))


def test_the_page_is_up_to_date() -> None:
    assert SCRIPT["PAGE"].read_text(encoding="utf-8") == SCRIPT["page"](), "run scripts/python_api.py"


def test_the_page_has_every_public_name() -> None:
    names = {name for name in muster.__all__ if not inspect.ismodule(getattr(muster, name))}
    for prefix in ("adapters", "checkpoint", "deepspeed", "optim"):
        for name, value in vars(getattr(muster, prefix)).items():
            if not name.startswith("_") and getattr(value, "__module__", "").startswith(f"muster.{prefix}"):
                names.add(f"{prefix}.{name}")
    names |= {f"adapters.{name}" for name in muster.adapters.__all__}
    assert names == set(SCRIPT["API"])
