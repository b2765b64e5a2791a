"""Which run of a logger a new process continues, and which of its values are repetitions."""

from __future__ import annotations

import socket
from pathlib import Path
from typing import Any

import pytest
from muster._loggers import journal, process
from muster._loggers.journal import Journal
from muster._loggers.repeats import Repeats, Row, of_last_training
from muster._loggers.runs import Choice, Known, Request, Runs, choose, undated


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("out/2027-01-04_01-02-03", "out/2027-01-05_23-59-00"),
        ("outputs/2027-01-04/01-02-03/board", "outputs/2027-01-05/11-12-13/board"),
        ("gpt-20270104-010203", "gpt-20270104-010959"),
        ("run 2027-01-04T01:02:03.123456", "run 2027-01-04T01:02:09.000001"),
        ("board/1799024523.25", "board/1799024599.5123"),
        ("logs/version_0", "logs/version_12"),
        (f"runs/Jan04_01-02-03_{socket.gethostname()}", "runs/Feb01_00-00-00_another-host"),
    ],
)
def test_names_that_differ_in_the_time_are_the_same(first: str, second: str, monkeypatch: pytest.MonkeyPatch) -> None:
    name = undated(first)
    monkeypatch.setattr(socket, "gethostname", lambda: "another-host")
    assert undated(second) == name


@pytest.mark.parametrize("name", ["fold_{}", "seed-12345{}", "lr0.000{}", "2027-01-04_01-02-03_fold{}", "2027-01-04/{}"])
def test_other_numbers_tell_runs_apart(name: str) -> None:
    assert undated(name.format(1)) != undated(name.format(2))


def known(place: str, detail: str = "", has_ended: bool = False) -> Known:
    return Known("name", detail, place, "first", has_ended)


def test_the_only_open_run_of_that_name_is_continued_also_with_another_configuration() -> None:
    assert choose([known("a", "fresh")], Request("name", "resumed")) == Choice("a")
    assert choose([known("a")], Request("other", "")) == Choice()


def test_a_run_that_has_ended_is_continued_only_by_the_same_training() -> None:
    ended = [known("a", "fold 0", has_ended=True)]
    assert choose(ended, Request("name", "fold 0")) == choose(ended, Request("other", "", "a")) == Choice("a")
    assert choose(ended, Request("name", "fold 1")) == Choice(reason="the script had already closed a")


def test_runs_that_look_alike_are_told_apart_by_their_configuration_or_not_at_all() -> None:
    assert choose([known("a", "fold 0", has_ended=True), known("b", "fold 1")], Request("name", "fold 1")) == Choice("b")
    choice = choose([known("a", has_ended=True), known("b")], Request("name", ""))
    assert not choice.place
    assert "2 earlier runs look like it" in choice.reason


def row(step: int, label: int | None, value: float = 1.0, attempt: str = "first") -> Row:
    return Row(step, attempt, label, {"loss": value}, None)


def test_a_value_is_repeated_as_often_as_it_was_logged() -> None:
    repeats = Repeats([row(5, None), row(5, None)])
    assert [bool(repeats.take("loss", None, 5, 2.0)) for _ in range(3)] == [True, True, False]


def test_a_script_that_counts_from_0_after_a_resume_repeats_nothing() -> None:
    assert Repeats([row(1, 1), row(25, 25)]).take("loss", 1, 25, 2.0) is None


def test_before_the_first_update_the_step_of_the_script_or_an_equal_value_decides() -> None:
    repeats = Repeats([row(24, 25), row(24, None, 3.0)])
    assert repeats.take("loss", None, 0, 2.0) is None
    assert repeats.take("loss", None, 0, 3.0)
    assert repeats.take("loss", 25, 0, 2.0)


def test_the_rows_of_an_earlier_training_are_not_repeated() -> None:
    rows = [row(49, 49), row(50, 50), row(1, 1), row(2, 2), row(0, None, attempt="second"), row(3, 3, attempt="second")]
    assert list(of_last_training(reversed(rows)))[::-1] == rows[2:]


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(process, "file", lambda *_: tmp_path / "file")
    return tmp_path


def test_the_journal_is_bounded_and_survives_a_torn_line(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(journal, "FILE_BYTES_MAX", 1000)
    for attempt, labels in (("first", range(1, 200)), ("second", [200])):
        written = Journal("library", "run", attempt, None)
        for label in labels:
            written.record(label, {"loss": 0.5}, None)
        written.close()
        with open(folder / "file", "ab") as file:
            file.write(b'\n[0,"fir')
    kept = [each.label for each in Journal("library", "run", "third", None).earlier]
    assert kept == list(range(kept[0], 201))
    assert len(kept) > 25
    assert sum(file.stat().st_size for file in folder.iterdir()) < 2200


def test_a_changed_list_of_runs_is_ignored(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asked: Any = Request("name", "")
    monkeypatch.setattr(process, "attempt", lambda: "first")
    Runs("library").opened(asked, Choice(), "/board")
    assert Runs("library").find(asked) == Choice()  # a second program of the same start
    monkeypatch.setattr(process, "attempt", lambda: "second")
    assert Runs("library").find(asked) == Choice("/board")
    (folder / "file").write_bytes((folder / "file").read_bytes().replace(b"/board", b"/other"))
    assert Runs("library").find(asked) == Choice()
