"""A call tells one training from the next, and the script's own checkpoints show when the user has rolled back."""

import sys

from muster._recovery.own_saves import OwnSaves
from muster.adapters._which_training import Call


def calls_of(source):
    calls = []
    exec(source, {"__name__": "__main__", "train": lambda: calls.append(Call.here())})  # noqa: S102
    return calls


def test_folds_differ_in_their_turn_also_in_a_function_and_with_several_variables():
    for source in ("for fold in range(2): train()", "def main():\n for at, (name, _) in enumerate(['aa', 'bb']): train()\nmain()"):
        first, second = calls_of(source)
        assert (first.code, first.offsets) == (second.code, second.offsets) and first.turn != second.turn


def test_a_call_has_a_turn_only_in_a_loop():
    outside, inside = calls_of("train()\nfor fold in [0]: train()")
    assert (outside.turn_in_loop(), inside.turn_in_loop()) == ("", inside.turn)


def test_comments_earlier_loops_and_values_of_the_process_do_not_change_a_call(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["train.py"])
    source = "import random\nfor x in [random.random()]: pass\nfor data in [object()]: train()"
    first, second = calls_of(source) + calls_of("# a comment\n" + source)
    assert (first.code, first.turn) == (second.code, second.turn)


def test_the_first_checkpoint_and_the_newest_of_each_series_are_noted(tmp_path):
    saves = OwnSaves(tmp_path)
    saves.begins(3, "base.pt")
    for path, step in (("out/checkpoint-10", 10), ("last.pt", 15), ("out/checkpoint-20", 20), ("best.pt", 25)):
        saves.saved(path, step)
    later = OwnSaves(tmp_path)
    assert (later.first_step, later.newest_steps) == (3, [15, 20, 25])
    assert [later.step_of(path) for path in ("base.pt", "last.pt", "other.pt")] == [3, 15, None]
    assert b"last" not in (tmp_path / "restart" / "own-saves").read_bytes()
    later.accept()
    assert OwnSaves(tmp_path).newest_steps == []
