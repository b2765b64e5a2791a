"""The collector while a script loads."""

import gc
from collections.abc import Iterator

import pytest
from muster._tensors.garbage_collection import RARER, while_loading


@pytest.fixture(autouse=True)
def thresholds() -> Iterator[None]:
    before = gc.get_threshold()
    yield
    gc.set_threshold(*before)


def test_full_collections_are_rare_only_while_loading() -> None:
    young, middle, old = gc.get_threshold()
    with while_loading():
        assert gc.get_threshold() == (young, middle, old * RARER)
    assert gc.get_threshold() == (young, middle, old)


def test_the_thresholds_of_the_script_stay() -> None:
    with while_loading():
        gc.set_threshold(5000, 7, 3)
        own = gc.get_threshold()
    assert gc.get_threshold() == own
