"""A restart that begins anew keeps the files that earlier attempts have saved."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from muster._before_script import muster_attempts
from muster._before_script.muster_attempts import ANEW, RESUMED, UNDECIDED, keeping_attempt

BEGIN = """
import os, pathlib, shutil, sys
sys.path.insert(0, {folder!r})
import muster_attempts, muster_hooks
muster_attempts.begin(os.path.abspath("run"), {generation}, muster_hooks.when_imported)
"""
WITHOUT_LINKS = "def refuse(*_): raise PermissionError()\nos.link = refuse\n"


@pytest.fixture
def working(tmp_path: Path) -> Path:
    for folder in ("notes", "run", "out/ckpt-9"):
        (tmp_path / folder).mkdir(parents=True)
    attempt(tmp_path, 1, "open('out/ckpt-9/model', 'w').write('trained')")
    for age, path in enumerate(("out/ckpt-9/model", "notes/attempt-1")):  # the kernel's clock for files is coarse
        os.utime(tmp_path / path, (100 - age, 100 - age))
    return tmp_path


def attempt(folder: Path, generation: int, code: str) -> str:
    begin = BEGIN.format(folder=os.path.dirname(muster_attempts.__file__), generation=generation)
    variables = {**os.environ, "MUSTER_SOCKET": str(folder / "notes" / "n0.sock")}
    return subprocess.run([sys.executable, "-c", begin + code], cwd=folder, env=variables, check=True, capture_output=True, text=True).stderr


def kept(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder / "run/kept")): path.read_bytes() for path in (folder / "run").rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [
        ({3: UNDECIDED}, 3),
        ({3: ANEW}, 3),
        ({3: RESUMED}, None),
        ({1: UNDECIDED, 2: UNDECIDED, 3: RESUMED}, None),
        ({2: ANEW, 3: RESUMED}, 2),
        ({2: RESUMED, 3: ANEW}, 3),
    ],
)
def test_files_are_kept_from_before_the_newest_attempt_that_began_anew(outcomes: dict[int, str], expected: int | None) -> None:
    assert keeping_attempt(outcomes, current=3) == expected


@pytest.mark.parametrize("links", ["", WITHOUT_LINKS], ids=["links", "no links"])
@pytest.mark.parametrize(
    "destroys",
    [
        "for text in 'ab': pathlib.Path('out/ckpt-9/model').write_text(text)",
        "os.symlink('out/ckpt-9/model', 'best'); open('best', 'w').write('a')",
        "open('new', 'w').write('a'); os.replace('new', 'out/ckpt-9/model')",
        "os.truncate('out/ckpt-9/model', 0)",
        "shutil.copy(sys.executable, 'out/ckpt-9/model')",
        "shutil.rmtree('out')",
        "pathlib.Path('out/ckpt-9/model').unlink()",
        "os.open('out/ckpt-9/model', os.O_WRONLY | os.O_TRUNC)",
    ],
)
def test_a_file_is_kept_without_a_copy_before_it_is_destroyed(working: Path, links: str, destroys: str) -> None:
    inode = (working / "out/ckpt-9/model").stat().st_ino
    said = attempt(working, 2, links + destroys)
    assert kept(working) == {"before-generation-2/out/ckpt-9/model": b"trained"}
    assert (working / "run/kept/before-generation-2/out/ckpt-9/model").stat().st_ino == inode
    assert said.count(f"kept in {working}/run/kept/before-generation-2") == 1


def test_the_wrapped_functions_behave_like_built_in_ones(working: Path) -> None:
    code = "import pickle\nclass Data: opener = open\nassert pickle.loads(pickle.dumps(Data().opener)) is open and os.open in os.supports_dir_fd"
    assert attempt(working, 2, code) == ""


@pytest.mark.parametrize(("module", "call"), [("safetensors.torch", "serialize_file(1, filename=%r)"), ("pyarrow.parquet", "write_table(1, where=%r)")])
def test_a_file_is_kept_before_native_code_writes_over_it(working: Path, module: str, call: str) -> None:
    fake = working / f"{module.replace('.', '/')}.py"
    fake.parent.mkdir()
    (fake.parent / "__init__.py").touch()
    fake.write_text("import io\ndef write(_, filename=None, where=None): io.FileIO(filename or where, 'w').write(b'a')\nserialize_file = write_table = write")
    attempt(working, 2, f"import {module}\n{module}.{call % 'out/ckpt-9/model'}")
    assert kept(working) == {"before-generation-2/out/ckpt-9/model": b"trained"}
    assert (working / "out/ckpt-9/model").read_text() == "a"


def test_a_file_is_kept_before_torch_saves_over_it(working: Path) -> None:
    attempt(working, 2, "import torch\nfor n in 1, 2: torch.save(n, 'out/ckpt-9/model')\nassert torch.load('out/ckpt-9/model') == 2")
    assert kept(working) == {"before-generation-2/out/ckpt-9/model": b"trained"}


@pytest.mark.parametrize("resumes", ["muster_attempts.note_training(2, resumes=True)", "assert open('out/ckpt-9/model').read() == 'trained'"])
def test_a_script_that_resumes_rotates_its_checkpoints_as_usual(working: Path, resumes: str) -> None:
    assert attempt(working, 2, f"{resumes}\nshutil.rmtree('out')") == ""
    assert kept(working) == {}
    assert (working / "notes" / muster_attempts.RESUMABLE).exists()
