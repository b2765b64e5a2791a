"""The installed libraries that load data have the private names that Muster relies on."""

from __future__ import annotations

import pytest
from muster._private_names import data, has


@pytest.mark.parametrize("module", data.NAMES)
def test_the_library_has_them(module: str) -> None:
    assert [name for name in data.NAMES[module] if not has(f"{module}:{name}")] == []
