"""Generators that all ranks seed alike stay equal when a rank has no record: its host was lost, or it has joined."""

import random
from unittest import mock

import muster
import pytest
import torch
from muster._state import rankplan, shared_generators
from muster._state.perrank import Kind
from muster._state.rankplan import Wanted
from muster._state.records import Record
from muster._state.shared_generators import Report
from processes import ranks

torch.optim.SGD([torch.zeros(1)], 0.1)  # loads what each fork would otherwise import for seconds


def report(first_rank, first, now, restored=None):
    return Report(first_rank, {"torch": first}, {"torch": now}, {"torch": restored} if restored else {})


@pytest.mark.parametrize(
    "is_shared, reports",
    [
        pytest.param(True, [report(0, "a", "a", "x"), report(1, "a", "a")], id="one seed"),
        pytest.param(True, [report(1, "a", "a", "x"), report(1, "a", "a")], id="one seed, and the rank has changed"),
        pytest.param(True, [report(0, "a", "b", "x"), report(1, "a", "b", "x"), report(2, "b", "b")], id="another seed now"),
        pytest.param(True, [report(0, "a", "x", "x"), report(1, "b", "x", "x"), report(2, "c", "c")], id="seeded during training"),
        pytest.param(False, [report(0, "a", "a", "x"), report(1, "b", "b")], id="seeded with the rank"),
        pytest.param(False, [report(1, "b", "a", "x"), report(1, "b", "b")], id="seeded with the rank, which has changed"),
        pytest.param(False, [report(0, "a", "a", "x"), report(1, "a", "a", "x"), report(2, "b", "b")], id="seeded with the host"),
        pytest.param(False, [report(0, "a", "a", "x"), report(1, "a", "a", "y"), report(2, "a", "a")], id="drawn unevenly"),
        pytest.param(False, [report(0, "a", "c", "x"), report(1, "c", "c")], id="seeded with the rank at step 0 only"),
        pytest.param(False, [Report(0, {}, {}, {"torch": "x"}), Report(1, {}, {}, {})], id="imported during training"),
    ],
)
def test_which_generators_are_shared(is_shared, reports):
    assert shared_generators.names(reports, len(reports)) == ["torch"] * is_shared


def test_a_single_process_grows_with_its_generator_whatever_it_has_drawn_before_step_1():
    assert shared_generators.names([report(0, "a", "c", "x"), report(1, "c", "c")], 1) == ["torch"]
    assert shared_generators.names([report(0, "a", "c", "x"), report(1, "d", "d")], 1) == []


@pytest.mark.parametrize("differs, values, sources", [(False, "aa", [0, 0, 0]), (True, "aa", [0, 1, None]), (False, "ab", [0, 1, None])])
def test_a_new_rank_takes_a_registered_generator_that_is_equal_on_all_ranks(differs, values, sources):
    now = {rank: Record(rank, 2, 5, 1, True, {"x": value.encode()}, {}) for rank, value in enumerate(values)}
    assert rankplan.plan({"x": Wanted(Kind.GENERATOR, differs)}, now, {}, 3, True).sources == {"x": sources}


def enter(rank, folder, generation, step, former):
    folder.mkdir(exist_ok=True)
    agent = mock.MagicMock(folder=str(folder), welcome={}, checks={}, **{"over.return_value": False})
    form = {"rank": rank, "localRank": 0, "worldSize": 2, "generation": generation, "startStep": step, "sourceRank": 0}
    run = muster.Run({**form, "needState": [1] if step else []}, agent, mock.MagicMock(), former)
    torch.manual_seed(0)
    random.seed(9 if step else rank)
    run.restore(model=torch.nn.Linear(1, 1))
    return run


@pytest.mark.parametrize("losses", [1, 2])
def test_the_successor_on_a_new_host_continues_only_the_shared_generator(tmp_path, losses):
    """The second loss of a process comes before the first step."""

    def work(rank):
        run = enter(rank, tmp_path / str(rank), 1, 0, None)
        for _ in run.steps(3):
            torch.rand(1)
            random.random()
        expected = torch.rand(1), (random.Random(9) if rank else random).random()
        for generation in range(2, 2 + losses):
            run.leaves()
            run = enter(rank, tmp_path / ("new" if rank else "0"), generation, 3, None if rank else run)
        run.begin_step()
        assert (torch.rand(1), random.random()) == expected

    assert ranks(2, work) == [0, 0]
