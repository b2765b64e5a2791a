"""`muster.checkpoint` under torchrun runs no code that `torch.load` would refuse, unless the user's key has signed it."""

from __future__ import annotations

import argparse
import fractions
import os
from pathlib import Path
from typing import Any

import pytest
import torch
from muster._snapshots import signed_files
from muster._state.validation import StateError

pytestmark = pytest.mark.skipif(not signed_files.REFUSES_CODE, reason="torch.load refuses code from PyTorch 2.6 on")
OWN = {"share": fractions.Fraction(1, 3)}


class Marker:
    def __init__(self, path: Path) -> None:
        self.path = str(path)

    def __reduce__(self) -> Any:
        return os.mkdir, (self.path,)


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "home"))
    monkeypatch.delenv("MUSTER_TOKEN", raising=False)
    return str(tmp_path / "step-1.pt")


@pytest.mark.parametrize("keeps_signature", [True, False])
def test_an_edited_file_runs_no_code(file: str, tmp_path: Path, keeps_signature: bool) -> None:
    signed_files.save(OWN, file + ".new", file)
    assert signed_files.load(file) == OWN
    torch.save(Marker(tmp_path / "marker"), file)
    if not keeps_signature:
        os.unlink(file + signed_files.SUFFIX)
    with pytest.raises(StateError, match="has not signed it"):
        signed_files.load(file)
    assert not (tmp_path / "marker").exists()


def test_plain_data_needs_no_key(file: str) -> None:
    numpy = pytest.importorskip("numpy")
    torch.save({"w": torch.ones(2), "rng": numpy.random.get_state(), "best": numpy.float32(2), "args": argparse.Namespace(lr=1)}, file)
    loaded = signed_files.load(file)
    assert (loaded["best"], loaded["args"].lr) == (2, 1)
    assert (loaded["rng"][1] == numpy.random.get_state()[1]).all()


def test_on_a_new_host_own_objects_need_the_token_or_consent(file: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_TOKEN", "mu1.a.b")
    signed_files.save(OWN, file + ".new", file)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "new home"))
    assert signed_files.load(file) == OWN
    monkeypatch.delenv("MUSTER_TOKEN")
    with pytest.raises(StateError, match="TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD=1"):
        signed_files.load(file)
    monkeypatch.setenv("TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD", "1")
    with pytest.warns(UserWarning):
        assert signed_files.load(file) == OWN
