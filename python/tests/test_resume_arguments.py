"""Which checkpoint `--resume-args` gets."""

from __future__ import annotations

import json
import os
import pickle
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from muster.preload import muster_resume

HEADER = json.dumps({"__metadata__": {}, "w": {"dtype": "U8", "shape": [3], "data_offsets": [0, 3]}}).encode()
CONTENTS = {"pickle": pickle.dumps({"a.": b"..."}), "json": b'{"step": [3]}', "safetensors": len(HEADER).to_bytes(8, "little") + HEADER + b"abc"}


@pytest.mark.parametrize("kind", ["torch", *CONTENTS])
def test_a_file_that_is_cut_at_any_byte_is_not_whole(kind: str, tmp_path: Path) -> None:
    file = tmp_path / "file"
    torch.save(torch.ones(2), file)
    file.write_bytes(CONTENTS.get(kind, file.read_bytes()))
    assert muster_resume.mark_of(str(file))
    for size in reversed(range(file.stat().st_size)):
        os.truncate(file, size)
        assert not muster_resume.mark_of(str(file)), size


def test_the_newest_of_this_run_that_all_nodes_have_is_chosen(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def save(name: str, step: int) -> None:
        torch.save(step, name)
        os.utime(name, (step, step))

    monkeypatch.chdir(tmp_path)
    save("foreign.pt", 9)
    save("last.pt", 1)
    muster_resume.note_earlier("*.pt", "run/note")
    assert muster_resume.offers("*.pt", "run/note") == []
    save("best.pt", 2)
    save("last.pt", 3)
    values = {"resume/1": json.dumps(muster_resume.offers("*.pt", "run/note"))}
    store = SimpleNamespace(set=values.__setitem__, get=values.get, close=str)
    for name, value in {"RANK": "0", "GROUP_RANK": "0", "GROUP_WORLD_SIZE": "2"}.items():
        monkeypatch.setenv(name, value)
    assert muster_resume._agree(muster_resume.offers("*.pt", "run/note"), store) == "last.pt"
    save("last.pt", 4)  # only on this node's disk
    assert muster_resume._agree(muster_resume.offers("*.pt", "run/note"), store) == "best.pt"
