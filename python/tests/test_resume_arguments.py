"""Which checkpoint `--resume-args` gets."""

from __future__ import annotations

import json
import os
import pickle
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from muster._before_script import muster_resume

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


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The second of two nodes with two ranks each."""
    monkeypatch.chdir(tmp_path)
    for name, value in {"RANK": "2", "LOCAL_WORLD_SIZE": "2", "WORLD_SIZE": "4"}.items():
        monkeypatch.setenv(name, value)


def write(*names: str, at: int, text: str = "{}") -> None:
    for name in names:
        Path(name).write_text(text)
        os.utime(name, (at, at))


@pytest.mark.usefixtures("node")
class TestNames:
    @pytest.mark.parametrize(
        ("pattern", "file"),
        [
            ("run7/weights-*.pt", "run7/weights-0010.pt"),
            ("out/**/*.ckpt", "out/v2/epoch=3-step=10.ckpt"),
            ("out/step*-rank*.pt", "out/step10-rank1.pt"),
            ("out/*_rank*.pt", "out/10_rank1.pt"),
            ("out/*_{step}/{rank}.pt", "out/3_10/2.pt"),
            ("out/*/{rank}.pt", "out/10/2.pt"),
        ],
    )
    def test_the_step_is_taken_from_the_name(self, pattern: str, file: str) -> None:
        words = ["--from={step}", "{file}", "{rank}", "${step}"]
        assert muster_resume.filled(words, file, pattern) == ["--from=10", file, "2", "${step}"]

    def test_a_name_with_two_numbers_is_not_guessed_at(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(muster_resume, "_fail", lambda line, code: pytest.fail(line))
        with pytest.raises(pytest.fail.Exception, match="cannot tell the step"):
            muster_resume.filled(["{step}"], "3_10.pt", "*.pt")

    def test_a_node_offers_a_set_only_if_its_own_ranks_have_whole_files(self) -> None:
        write("10-02.json", "10-03.json", at=1)
        write("20-02.json", "20-00.json", at=2)
        write("30-02.json", at=3)
        write("30-03.json", at=3, text="{")
        assert muster_resume.offers("{step}-{rank}.json", "note") == [["10-{rank}.json", 1]]

    def test_files_that_name_their_rank_are_a_set_without_the_placeholder(self) -> None:
        write("10-rank0.json", "10-rank1.json", at=1)
        write("20-rank0.json", at=2)
        assert {name for name, _ in muster_resume.offers("*.json", "note")} == {"10-rank0.json", "10-rank1.json"}

    def test_a_node_without_a_note_goes_by_the_beginning_of_the_run(self) -> None:
        write("foreign.json", at=1)
        write("own.json", at=3)
        assert muster_resume.offers("*.json", "note", began_ns=2 * 10**9) == [["own.json", 2]]
