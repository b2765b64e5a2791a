"""Seeded edits within the entries of a long list reach another process's list."""

import copy
import random
import types

import pytest
from muster._objects.entries import Entries
from muster._objects.nodes import UNCOPYABLE


def samples():
    return [[{"x": at, "y": 0}, [at, 0], types.SimpleNamespace(x=at, y=0), at][at % 4] for at in range(1500)]


def edit(entry, draws):
    fields = vars(entry) if type(entry) is types.SimpleNamespace else entry
    if type(fields) is list:
        fields[:] = [draws.randrange(3)] * draws.randrange(3)
    elif type(fields) is dict and draws.random() < 0.3:
        fields.pop("y", None)
    elif type(fields) is dict:
        fields[draws.choice("xyz")] = draws.randrange(3)


@pytest.mark.parametrize("seed", range(10))
def test_edits_are_written_into_the_entries_and_can_be_undone(seed):
    draws, first, second = random.Random(seed), samples(), samples()
    watched, restored, addresses = Entries(first, 2000), Entries(second, 2000), list(map(id, second))
    for _ in range(5):
        for entries in (first, second):
            for entry in draws.sample(entries, draws.choice([1, 30, 1500])):
                edit(entry, draws)
        changes = watched.changes(deep=True)
        restored.write("", [(at, copy.deepcopy(fields)) for at, fields in changes[""].entries] if changes else ())
        assert (second, list(map(id, second))) == (first, addresses)
    restored.revert("")
    assert (second, restored.changes(deep=True)) == (samples(), {})


def test_an_edit_beyond_the_limit_is_reported_as_lost():
    entries = [{"label": 0} for _ in range(5000)]
    node = Entries(entries, 2000)
    assert node.changes(deep=True) == {}
    for entry in entries:
        entry["label"] = 1
    assert node.changes(deep=False) == {"": UNCOPYABLE}
