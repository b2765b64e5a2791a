"""The collector while a script loads."""

import gc
import weakref
from collections.abc import Iterator

import pytest
from muster._tensors.garbage_collection import RARER, begin_loading, keep, while_importing, while_loading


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


def test_training_gets_the_usual_thresholds_back() -> None:
    before = gc.get_threshold()
    begin_loading(lambda: False)
    with while_importing():
        begin_loading(lambda: pytest.fail("the preload parent must not ask"))
    assert gc.get_threshold() == before
    begin_loading(lambda: True)
    assert gc.get_threshold()[2] == before[2] * RARER
    keep()
    gc.unfreeze()
    assert gc.get_threshold() == before


def test_garbage_of_an_import_is_collected_later_and_frozen_objects_stay_so() -> None:
    class Cycle:
        pass

    frozen = gc.get_freeze_count()
    with while_importing():
        assert not gc.isenabled()
        cycle = Cycle()
        cycle.own, reference = cycle, weakref.ref(cycle)
        del cycle
    gc.collect()
    assert gc.isenabled() and reference() is None
    gc.freeze()
    with while_importing():
        pass
    assert gc.get_freeze_count()
    if not frozen:
        gc.unfreeze()


def test_the_thresholds_of_the_script_stay() -> None:
    with while_loading():
        gc.set_threshold(5000, 7, 3)
        own = gc.get_threshold()
    assert gc.get_threshold() == own
