"""The search for names of environment variables in shared libraries."""

from __future__ import annotations

import random
import subprocess
from pathlib import Path

import pytest
from muster.preload.muster_binaries import named_in

SOURCE = """
#include <stdlib.h>
char changeable[] = "\\0NAME_IN_DATA";
__attribute__((section(".nv_fatbin"), used)) const char kernels[] = "\\0NAME_IN_GPU_CODE";
char *setting(void) { return getenv("SHORT"); }
"""


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("binaries") / "library.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", str(path)], input=SOURCE, text=True, check=True)
    return path


@pytest.mark.parametrize("name", ["SHORT", "NAME_IN_DATA"])
def test_a_name_among_the_strings_is_found(library: Path, name: str) -> None:
    assert named_in([str(library)], ["ABSENT", name]) == name


def test_gpu_code_is_not_read(library: Path) -> None:
    assert named_in([str(library)], ["NAME_IN_GPU_CODE"]) == ""


@pytest.mark.parametrize("damage", ["no sections", "cut short", "another format"])
def test_without_a_table_of_sections_the_whole_file_counts(library: Path, tmp_path: Path, damage: str) -> None:
    whole = library.read_bytes()
    damaged = {"no sections": whole[:40] + bytes(24) + whole[64:], "cut short": whole[:-1024], "another format": b"MZ" + whole[2:]}
    (tmp_path / "library.so").write_bytes(damaged[damage])
    assert named_in([str(tmp_path / "library.so")], ["NAME_IN_GPU_CODE"]) == "NAME_IN_GPU_CODE"


def test_damaged_headers_raise_nothing(library: Path, tmp_path: Path) -> None:
    whole, draws = library.read_bytes(), random.Random(0)
    headers = [*range(6, 64), *range(int.from_bytes(whole[40:48], "little"), len(whole))]
    for _ in range(500):
        damaged = bytearray(whole)
        for at in draws.sample(headers, 40):
            damaged[at] = draws.choice((0, 255, draws.randrange(256)))
        (tmp_path / "library.so").write_bytes(damaged)
        assert named_in([str(tmp_path / "library.so")], ["ABSENT"]) == ""


def test_a_deleted_file_names_nothing(tmp_path: Path) -> None:
    assert named_in([str(tmp_path / "gone.so")], ["SHORT"]) == ""
