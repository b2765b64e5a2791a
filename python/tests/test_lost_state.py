"""State that a recovery could lose without an error: it is restored, or the result is in doubt."""

from __future__ import annotations

import contextlib
import copy
import multiprocessing
import random
from unittest import mock

import muster
import pytest
import torch
from muster._objects.graph import Graph, Roots
from muster._objects.ownership import declared_stateless
from muster._objects.sweep import Sweep
from muster._state import perrank
from processes import ranks
from torch.optim.lr_scheduler import ExponentialLR
from torch.utils.data import DataLoader, IterableDataset

torch.optim.SGD([torch.zeros(1)], 0.1)  # loads the modules that each fork would otherwise import for seconds


class Killed(BaseException):
    pass


def mock_agent(folder):
    return mock.MagicMock(folder=str(folder), welcome={}, checks={}, **{"over.return_value": False})


def sent(agent, kind):
    return [call.kwargs["text"] for call in agent.link.send.call_args_list if call.args == (kind,)]


def doubts(folder, train, stop=3, total=8, survives=False):
    """Trains one rank until `stop`, and then until `total` in another entry. Returns the reasons for a doubt."""
    agent, former = mock_agent(folder), None
    for start, until in ((0, stop), (stop, total)):
        assert not sent(agent, "anomaly")
        form = {"rank": 0, "worldSize": 1, "localRank": 0, "generation": 1 + start, "startStep": start, "sourceRank": 0}
        run = muster.Run(form, agent, mock.MagicMock(), former)
        run.watch_loop(train)
        train(run, until)
        run.ends()
        run.leaves()
        former = run if survives else None
    return sent(agent, "anomaly")


def named(reasons):
    return [each.split("`")[1] for each in reasons]


def restored(run, **objects):
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    run.restore(model=model, optimizer=optimizer, **objects)
    return model, optimizer


def test_forgotten_objects_put_a_recovered_result_in_doubt(tmp_path):
    def train(run, until):
        model, optimizer = restored(run)
        scheduler, average, dice = ExponentialLR(optimizer, 0.9), copy.deepcopy(model).requires_grad_(False), random.Random(0)
        for _ in run.steps(until):
            optimizer.step()
            scheduler.step()
            average.weight.add_(dice.random())

    assert named(doubts(tmp_path, train)) == ["average", "dice", "scheduler"]


def test_a_forgotten_scheduler_is_found_although_the_script_reads_the_step(tmp_path):
    def train(run, until):
        _, optimizer = restored(run)
        scheduler = ExponentialLR(optimizer, 0.9)
        while run.step < until:
            run.begin_step()
            optimizer.step()
            scheduler.step()
            run.commit_step()

    assert named(doubts(tmp_path, train)) == ["scheduler"]


@pytest.mark.parametrize(("total", "survives"), [(9, False), (3, True)])
def test_a_forgotten_object_is_found_if_it_changes_late_or_never_after_the_recovery(tmp_path, total, survives):
    def train(run, until):
        dice = random.Random(0)
        restored(run)
        for step in run.steps(until):
            if step in (1, 8):
                dice.random()

    assert named(doubts(tmp_path, train, total=total, survives=survives)) == ["dice"]


def test_objects_that_the_script_rebuilds_or_declares_cause_no_doubt(tmp_path):
    def forwards(run, until):
        _, optimizer = restored(run)
        dice, per_epoch = random.Random(0), ExponentialLR(optimizer, 0.9)
        for _ in range(run.step):
            dice.random()
        for step in run.steps(until):
            dice.random()
            optimizer.step()
            if step == 5:
                per_epoch.step()

    def scheduler_of(run, optimizer):
        return ExponentialLR(optimizer, 0.9, last_epoch=run.step - 1)

    def rebuilds(run, until):
        _, optimizer = restored(run)
        optimizer.param_groups[0].setdefault("initial_lr", 0.1)
        scheduler, dice = scheduler_of(run, optimizer), muster.stateless(random.Random(0))
        for _ in run.steps(until):
            optimizer.step()
            scheduler.step()
            dice.random()

    assert doubts(tmp_path / "forwards", forwards) == doubts(tmp_path / "rebuilds", rebuilds) == []
    del declared_stateless[-2:]


@pytest.mark.parametrize("stop", [1, 4, 6])
def test_of_a_loop_for_each_epoch_only_the_objects_that_change_within_steps_are_lost(tmp_path, stop):
    def train(run, until):
        order, dice = random.Random(0), random.Random(0)
        restored(run)
        for end in range(4, until + 4, 4):
            order.random()
            for _ in run.steps(min(end, until)):
                dice.random()

    assert named(doubts(tmp_path, train, stop, total=16)) == ["dice"]


def test_an_object_that_outlives_the_recovery_causes_no_doubt(tmp_path):
    average = torch.nn.Linear(1, 1).requires_grad_(False)

    def train(run, until):
        restored(run)
        for _ in run.steps(until):
            average.weight.add_(1)

    assert doubts(tmp_path, train, survives=True) == []


class Stream(IterableDataset):
    read = 0

    def __iter__(self):
        while True:
            self.read += 1
            yield self.read

    def state_dict(self):
        return {"read": self.read}

    def load_state_dict(self, state):
        self.read = state["read"]


@pytest.mark.parametrize("habit", ["copies", "no workers", "script counts", "loader is passed", "other loader"])
def test_a_stream_whose_position_only_loader_workers_know_puts_a_recovered_result_in_doubt(tmp_path, habit):
    used = []

    def train(run, until):
        stream = Stream()
        source = range(1, 9) if habit == "other loader" else stream
        loader = DataLoader(source, None, **({} if habit == "no workers" else {"num_workers": 1, "multiprocessing_context": "fork"}))
        _, optimizer = restored(run, stream=stream, **({"loader": loader} if habit in ("loader is passed", "other loader") else {}))
        for _, number in zip(run.steps(until), loader):
            used.append(number)
            stream.read += habit == "script counts"
            optimizer.step()

    others = set(multiprocessing.active_children())
    reasons = doubts(tmp_path, train)
    for worker in set(multiprocessing.active_children()) - others:  # the garbage collector would wait 5 s for each
        worker.terminate()
        worker.join()
    assert (used == list(range(1, 9)), named(reasons)) == ((False, ["stream"]) if habit == "copies" else (True, []))


class ReplayBuffer:
    def __init__(self, rows):
        self.rows = torch.zeros(rows)

    def state_dict(self):
        return {"rows": self.rows}

    def load_state_dict(self, state):
        self.rows = state["rows"].clone()


def recovered(folder, rank, train, stop):
    """Rank 1 of two is replaced after step `stop`. Returns the result of `train`."""
    agent = mock_agent(folder)
    form = {"rank": rank, "localRank": rank, "worldSize": 2, "generation": 1, "startStep": 0, "sourceRank": 0, "needState": []}
    run = muster.Run(form, agent, mock.MagicMock())
    with contextlib.suppress(Killed):
        train(run, stop)
    run.leaves()
    torch.distributed.barrier()
    form = {**form, "generation": 2, "startStep": stop, "needState": [1]}
    return train(muster.Run(form, agent, mock.MagicMock(), None if rank else run), None)


@pytest.mark.parametrize("grows", [False, True])
def test_a_replaced_rank_gets_its_own_large_object(tmp_path, grows):
    def train(run, killed):
        buffer = ReplayBuffer(1 if grows else 2_000_000)
        restored(run, buffer=buffer)
        for step in run.steps(5):
            if step == killed:
                raise Killed
            buffer.rows = torch.cat([buffer.rows, torch.zeros(200_000 * grows)])
            buffer.rows[step] += run.rank + 1
        return int(buffer.rows.sum())

    def work(rank):
        assert recovered(tmp_path, rank, train, 3) == 5 * (rank + 1)

    assert ranks(2, work) == [0, 0]


def test_a_large_wrapper_of_the_trained_model_is_not_recorded_by_each_rank():
    model = torch.nn.Linear(1000, 1000)
    wrapper = mock.NonCallableMock(["state_dict", "load_state_dict"], state_dict=model.state_dict)
    assert not perrank.sort({"agent": wrapper, "optimizer": torch.optim.SGD(model.parameters(), 0.1)}, sharded=False).own


class Holder:
    def __init__(self, inner=None):
        self.inner, self.count = inner, 0


def tree(depth):
    return {letter: tree(depth - 1) for letter in "abcd" if depth}


@pytest.mark.parametrize("make", [lambda: [[[] for _ in range(30)] for _ in range(100)], lambda: tree(6)], ids=["samples", "tree"])
def test_state_that_is_farther_away_than_much_data_is_followed(monkeypatch, make):
    monkeypatch.setattr(Graph, "objects_max", 2000)
    monkeypatch.setattr(Graph, "data_objects_max", 1000)
    monkeypatch.setattr("muster._objects.graph.is_scripts", lambda module: module == __name__)  # other tests would use up the limit
    deep, held = Holder(), Holder()
    chain = deep
    for _ in range(10):
        chain = Holder(chain)
    graph = Graph(Roots({"data": make(), "chain": chain}, held={"held": held}, loop=__name__))
    sweep = Sweep({path: node for path, node in graph.nodes.items() if path.startswith(("<chain>", "held"))})
    deep.count, held.count = 1, 2
    assert sorted(sweep.changes().values()) == [1, 2]
