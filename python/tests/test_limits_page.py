"""docs/reference/limits.md lists the obstacles that the adapters name."""

import runpy
from pathlib import Path

SCRIPT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts" / "limits.py"))


def test_the_page_is_up_to_date() -> None:
    assert SCRIPT["PAGE"].read_text(encoding="utf-8") == SCRIPT["page"](), "run scripts/limits.py"


def test_the_page_has_every_list() -> None:
    assert {marks[1] for marks in SCRIPT["LIST"].findall(SCRIPT["page"]())} == set(SCRIPT["SOURCES"])
