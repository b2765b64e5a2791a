"""State other than tensors, such as a replay buffer in NumPy, is one pickle, whose size may not fit a C `int`."""

import mmap
import pickle

import pytest
import torch
from muster._groups import signing, spread
from muster._tensors.skeleton import unpack

GIB = 1 << 30


def padded(content, size):
    """Pages that are never written take no memory."""
    memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE)
    memory.write(content)
    return torch.frombuffer(memory, dtype=torch.uint8)


@pytest.mark.parametrize("size", [2 * GIB, 4 * GIB + 5])
def test_it_is_read_from_a_snapshot(size):
    assert unpack(padded(pickle.dumps({"position": 7}), size)) == {"position": 7}


@pytest.mark.slow
def test_it_is_read_from_a_message():
    size = len(spread._content(padded(b"", 2 * GIB)))
    assert size == 2 * GIB


@pytest.mark.slow
def test_it_is_signed_as_by_openssl(monkeypatch):
    monkeypatch.setattr(signing, "key", lambda: b"key")
    found = signing.mac(b"pickle", bytes(2 * GIB))
    assert found.hex() == "22cbe9ae6cccb20de6363b957f943e23dcf7057977225c092f60bdc5a619f979"
