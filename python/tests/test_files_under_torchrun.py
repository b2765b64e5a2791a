"""`muster.checkpoint` under torchrun deletes only the older files of the history that it continues."""

from __future__ import annotations

from pathlib import Path

import pytest
import torch
from muster._snapshots.files import Files


@pytest.mark.parametrize(
    ("loads", "saves", "kept", "set_aside"),
    [
        (True, [300], [200, 300], []),
        (True, [200], [100, 200], []),
        (True, [150], [100, 150], [200]),
        (False, [50], [50], [100, 200]),
        (False, [200, 300, 400], [300, 400], [100, 200]),
    ],
)
def test_files_of_another_history_are_set_aside(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, loads: bool, saves: list[int], kept: list[int], set_aside: list[int]
) -> None:
    monkeypatch.setenv("MUSTER_CHECKPOINTS", str(tmp_path / "saved"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    objects = {"model": torch.nn.Linear(2, 2)}
    earlier, files = Files(), Files()
    for step in (100, 200):
        earlier.save(step, objects, True)
    if loads:
        files.load(objects)
    for step in saves:
        files.save(step, objects, True)

    def steps(pattern: str) -> list[int]:
        return sorted(int(file.stem.partition("-")[2]) for file in (tmp_path / "saved").glob(pattern))

    assert (steps("step-*.pt"), steps("set-aside-*/step-*.pt")) == (kept, set_aside)
