"""A rehearsal leaves the user's files as it has found them."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from muster._before_script import muster_undo

BEGIN = f"""
import gzip, os, pathlib, shutil, sys, tempfile
sys.path.insert(0, {os.path.dirname(muster_undo.__file__)!r})
import muster_hooks
muster_hooks.follow_files("")
def write(path, mode="w"):
    with open(path, mode) as file:
        file.write("rehearsed")
"""
CHANGES = [
    "write('out/best.pt'); write('out/best.pt')",
    "write('out/log', 'a'); assert open('out/log').read().endswith('logrehearsed')",
    "write('out/best.pt', 'r+')",
    "write('out/link')",
    "gzip.GzipFile('out/log', 'w').close()",
    "os.truncate('out/log', 2); assert open('out/log').read() == 'ou'",
    "write('new'); os.replace('new', 'out/best.pt')",
    "os.link('out/best.pt', 'twin'); write('twin')",
    "os.remove('out/link'); os.symlink('log', 'out/link')",
    "shutil.rmtree('out'); os.makedirs('out/ckpt-9'); write('out/ckpt-9/model')",
    "os.rename('out', 'former'); os.mkdir('out'); write('out/best.pt'); write('former/best.pt')",
    "os.mkdir('old'); shutil.move('out/ckpt-9', 'old'); os.rename('old', 'older'); shutil.rmtree('older')",
    "os.rename('out/best.pt', 'out/log'); write('out/best.pt'); os.remove('out/log')",
    "os.mkdir('new'); write('new/model'); shutil.rmtree('new'); os.rename('out/ckpt-9', 'new'); write('new/model')",
    "os.mkdir('out/tmp'); write('out/tmp/model'); os.rename('out/tmp/', 'out/ckpt-10/')",
    "os.mkdir('new')\ntry: os.rename('new', 'out/ckpt-9')\nexcept OSError: shutil.rmtree('out/ckpt-9')",
    "try: os.rename('out/ckpt-9', 'out/log')\nexcept OSError: write('out/ckpt-9/model')",
    "os.rename('out/log', 'former'); os.system('echo by a child > out/log')",
    "write('../elsewhere/best.pt'); write('../elsewhere/new')",
    "os.remove(tempfile.mkstemp()[1])",
]


@pytest.fixture
def working(tmp_path: Path) -> Path:
    for folder in ("muster-check-1/cuts", "user/working/out/ckpt-9", "user/working/out/empty", "user/elsewhere"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "muster-check-1" / muster_undo.LOG).touch()
    working = tmp_path / "user/working"
    for name in ("out/best.pt", "out/log", "out/ckpt-9/model", "../elsewhere/best.pt"):
        (working / name).write_text(name)
    (working / "out/link").symlink_to("best.pt")
    return working


def root_of(working: Path) -> Path:
    return working.parents[1] / "muster-check-1"


def rank(working: Path, code: str) -> subprocess.CompletedProcess[str]:
    variables = {**os.environ, "MUSTER_REHEARSAL": str(root_of(working) / "cuts"), "HF_HOME": str(working / "hf")}
    return subprocess.run([sys.executable, "-c", BEGIN + code], cwd=working, env=variables, check=False, capture_output=True, text=True)


def rehearse(working: Path, *ranks: str) -> str:
    """Returns the folders with the rehearsal's files."""
    for code in ranks:
        ended = rank(working, code)
        assert not ended.returncode, ended.stderr
    line = [sys.executable, "-B", "-S", muster_undo.__file__, str(root_of(working))]
    return subprocess.run(line, cwd=working, check=True, capture_output=True, text=True).stdout


def files(working: Path) -> dict[Path, object]:
    """Leaves out the files that are set aside."""
    found = (path for path in working.parent.rglob("*") if ".muster-check-1" not in path.parts)
    return {path: (path.lstat().st_ino, path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns)) for path in found}


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_is_undone(working: Path, change: str) -> None:
    before = files(working)
    rehearse(working, change)
    assert files(working) == before
    assert not (working / ".muster-check-1/before").exists()


def test_a_save_of_pytorch_is_undone(working: Path) -> None:
    before = files(working)
    rehearse(working, "import torch\nfor name in 'best', 'last': torch.save(1, f'out/{name}.pt')\nassert torch.load('out/best.pt') == 1")
    assert files(working) == before


def test_only_the_last_files_of_all_processes_are_set_aside(working: Path) -> None:
    before, saves = files(working), "write('new'); os.replace('new', 'out/best.pt'); write('out/last.pt'); tempfile.mkdtemp(dir='out')"
    aside = Path(rehearse(working, saves, saves, "os.fork() and os.wait(); write('out/best.pt')"))
    assert files(working) == before
    assert sorted(path.name for path in aside.rglob("*") if path.is_file()) == ["best.pt", "last.pt"]


def test_a_rehearsal_that_only_deletes_leaves_no_folder(working: Path) -> None:
    assert rehearse(working, "shutil.rmtree('out')") == ""
    assert os.listdir(working) == ["out"]


def test_an_entry_that_a_kill_has_torn_is_left_out(working: Path) -> None:
    before, tears = files(working), f"open({str(root_of(working) / muster_undo.LOG)!r}, 'a').write('absent\\0/')"
    rehearse(working, f"write('out/log'); {tears}", f"write('out/best.pt'); {tears}")
    assert files(working) == before


def test_downloads_and_files_below_an_overlay_are_left_alone(working: Path) -> None:
    (working / "hf/hub").mkdir(parents=True)
    assert not rank(working, "write('hf/hub/weights')").returncode
    (root_of(working) / muster_undo.OVERLAID).touch()
    assert rehearse(working, "write('new')") == ""
    assert (working / "hf/hub/weights").exists()
    assert (working / "new").exists()


def test_the_script_cannot_delete_the_kept_files(working: Path) -> None:
    before = files(working)
    assert "where the rehearsal keeps your files" in rank(working, "write('out/log'); shutil.rmtree('.muster-check-1')").stderr
    rehearse(working)
    assert files(working) == before


def test_a_process_that_outlives_the_rehearsal_changes_no_file(working: Path) -> None:
    before = files(working)
    rehearse(working)
    assert rank(working, "write('out/best.pt')").returncode
    assert files(working) == before
