"""A test load names the objects that cannot be loaded, and changes nothing in the rank or its files."""

import pickle
import random

import torch
from muster._objects.load_check import LoadCheck
from muster._snapshots.capture import CAN_SKIP_DATA, Capture
from muster._state import records


class Refuses:
    def __init__(self):
        self.value = torch.ones(100)

    def __setstate__(self, state):
        raise ValueError("no state is accepted")


class Delegates:
    __slots__ = ("__dict__", "count")

    def __init__(self, inner):
        self.inner, self.count = inner, 3

    def __getattr__(self, name):
        return getattr(self.inner, name)


def tried(loads, *rounds):
    lines = []
    check = LoadCheck(lines.append)
    for classes in rounds or [[("script", "Meter")]]:
        check.begin(classes, lambda: loads)
        check.wait()
    return lines


def test_an_error_is_named_once_for_each_new_class():
    loads = {"`sound`": int, "`meter`": lambda: pickle.loads(pickle.dumps(Refuses()))}
    lines = tried(loads, [("torch", "Size")], [("script", "A")], [("script", "A")], [("script", "A"), ("script", "B")])
    assert len(lines) == 2
    assert "`meter` cannot be loaded: ValueError: no state is accepted (at test_load_check.py:" in lines[0]


def test_a_load_neither_writes_nor_draws(tmp_path):
    log, before = tmp_path / "log", random.getstate()
    with log.open("w", buffering=1) as opened:
        print("kept", file=opened)
        loads = {"a": lambda: log.write_text(""), "b": log.unlink, "c": lambda: print("more", file=opened), "d": random.random}
        assert tried(loads) == []
    assert (log.read_text(), random.getstate()) == ("kept\n", before)


def test_a_framework_s_file_is_loaded_without_its_tensors(tmp_path):
    with Capture(tmp_path / "save") as capture:
        torch.save({"weights": torch.ones(1000)}, tmp_path / "save" / "sound.pt")
        torch.save({"weights": torch.ones(1000), "meter": Refuses()}, tmp_path / "save" / "other.pt")
    archives = capture.archives()
    if not CAN_SKIP_DATA:
        assert archives == {}
        return
    assert (__name__, "Refuses") in archives["other.pt"].classes()
    (line,) = tried({name: each.load_without_tensors for name, each in archives.items()})
    assert "other.pt cannot be loaded: ValueError" in line


def test_an_object_that_passes_unknown_names_on_is_loaded():
    loaded = pickle.loads(records.dumps(Delegates([2, 1])))
    assert (loaded.inner, loaded.count, loaded.index(1)) == ([2, 1], 3, 1)
