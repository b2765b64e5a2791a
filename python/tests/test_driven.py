"""A `Run` that is driven by calls, as a framework's adapter drives it, through interruptions at each point of a step."""

from __future__ import annotations

import contextlib
import random
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import pytest
import torch
from muster._state import records, tail
from muster._state.rankplan import LostError
from muster._state.records import Record
from muster._state.tail import Report, Stage
from processes import ranks

TOTAL = 6


class CutShortError(Exception):
    pass


class Framework:
    """Keeps its model and optimizer between entries, and recreates all other objects, as Trainer does."""

    def __init__(self, rank: int = 0) -> None:
        torch.manual_seed(1)
        self.model = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Dropout(), torch.nn.Linear(4, 1))
        self.optimizer = torch.optim.AdamW(self.model.parameters(), lr=0.1)
        self.seen = types.SimpleNamespace(count=0)
        self.rank = rank
        self.repeated: list[int] = []

    def train(self, run: muster.Run, cut: tuple[str, int] | None = None, first: int = 0) -> Any:
        def reach(point: str) -> None:
            if cut == (point, self.state.step):
                raise CutShortError

        torch.manual_seed(self.rank)
        random.seed(self.rank)
        self.state, self.own = types.SimpleNamespace(step=0, history=[]), types.SimpleNamespace(loss=0.0)
        self.scheduler = torch.optim.lr_scheduler.LambdaLR(self.optimizer, lambda epoch: 0.5**epoch)
        run.register(model=self.model)
        model = torch.nn.parallel.DistributedDataParallel(self.model) if run.world_size > 1 else self.model
        own = muster.PerRank(muster.PlainState.of(self.own, "loss"), early=True)
        run.restore(optimizer=self.optimizer, scheduler=self.scheduler, state=muster.PlainState.of(self.state, "step", "history"), own=own)
        if first and not run.step:
            self.state.step = first
            run.start_at(first)
        if run.tail_pending:
            self.repeated.append(run.step)
            run.begin_tail()
            self.evaluate(run, reach)
        while run.step < TOTAL:
            run.begin_step()
            if run.step >= 2:
                self.count(run)
            loss = model(torch.randn(8, 4)).square().mean()
            self.own.loss += loss.item()
            reach("forward")
            loss.backward()
            reach("backward")
            self.optimizer.step()
            self.optimizer.zero_grad()
            self.state.step += 1
            run.commit_step(tail=True)
            self.evaluate(run, reach)
        run.end_steps()
        return [p.tolist() for p in self.model.parameters()], self.state.history, self.own.loss, self.seen.count, random.random()

    def count(self, run: muster.Run) -> None:
        if getattr(self.seen, "run", None) is not run:
            self.seen.run = run
            run.register(seen=muster.PlainState.of(self.seen, "count"))
        self.seen.count += 1

    def evaluate(self, run: muster.Run, reach: Any) -> None:
        self.model.eval()
        self.state.history.append({"step": self.state.step, "score": self.model(torch.ones(4)).item()})
        self.own.loss = self.own.loss / 2 + random.random() + torch.rand(1).item()
        self.scheduler.step()
        reach("tail")
        self.model.train()
        run.end_tail()


def entered(folder: Path, step: int, former: muster.Run | None = None, snapshot: Any = None, **form: Any) -> muster.Run:
    folder.mkdir(exist_ok=True)
    agent = mock.MagicMock(folder=str(folder), **{"over.return_value": False})
    form = {"rank": 0, "worldSize": 1, "localRank": 0, "generation": 1 + step, "startStep": step, "sourceRank": 0, "needState": [], **form}
    saver = mock.MagicMock(**{"recall.return_value": snapshot})
    return muster.Run({**form, "restoreFrom": snapshot and "storage"}, agent, saver, former)


@contextlib.contextmanager
def cut_short(run: muster.Run) -> Iterator[None]:
    with pytest.raises(CutShortError):
        yield
    run.leaves()


@pytest.mark.parametrize("cut", [("backward", 0), ("forward", 2), ("backward", 3), ("tail", 1), ("tail", 4), ("tail", TOTAL)])
@pytest.mark.parametrize("survives", [True, False])
def test_training_continues_exactly_and_only_a_tail_that_was_cut_short_is_repeated(tmp_path: Path, cut: Any, survives: bool) -> None:
    expected = Framework().train(entered(tmp_path / "calm", 0))
    framework, first = Framework(), entered(tmp_path, 0)
    with cut_short(first):
        framework.train(first, cut)
    assert first.held == cut[1]
    if survives:
        second = entered(tmp_path, first.held, first)
    else:
        saved = {k: v.tensor if k.startswith(records.TENSOR) else v for k, v in first.tensors(first.held).items()}
        framework, second = Framework(), entered(tmp_path / "gone", first.held, snapshot=saved if first.held else None)
    result = framework.train(second)
    if cut[1] == TOTAL:  # no step registers the counter again
        result, expected = result[:3], expected[:3]
    assert result == expected
    assert framework.repeated == ([cut[1]] if cut[0] == "tail" else [])


@pytest.mark.parametrize("dead", [0, 1])
@pytest.mark.parametrize("point", ["tail", "forward"])
def test_a_survivor_that_has_finished_the_tail_repeats_it_only_if_the_dead_rank_had_not(tmp_path: Path, dead: int, point: str) -> None:
    def work(rank: int) -> None:
        form = {"rank": rank, "localRank": rank, "worldSize": 2}
        expected = Framework(rank).train(entered(tmp_path / "calm", 0, **form))
        framework, first = Framework(rank), entered(tmp_path, 0, **form)
        with cut_short(first):
            framework.train(first, (point if rank == dead else "forward", 3))
        torch.distributed.barrier()
        framework, former = (Framework(rank), None) if rank == dead else (framework, first)
        assert framework.train(entered(tmp_path, 3, former, sourceRank=1 - dead, needState=[dead], **form)) == expected
        assert framework.repeated == ([3] if point == "tail" else [])

    assert ranks(2, work) == [0, 0]


def test_a_rank_that_dies_in_its_update_costs_no_rollback(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        form = {"rank": rank, "localRank": rank, "worldSize": 2}
        expected = Framework(rank).train(entered(tmp_path / "calm", 0, **form))
        framework, first = Framework(rank), entered(tmp_path, 0, **form)
        with cut_short(first):
            framework.train(first, ("backward", 3) if rank else ("forward", 4))
        torch.distributed.barrier()
        framework, former = (Framework(rank), None) if rank else (framework, first)
        assert framework.train(entered(tmp_path, 4, former, needState=[1], **form)) == expected

    assert ranks(2, work) == [0, 0]


def test_a_new_rank_0_gets_the_running_statistics_of_the_dead_one(tmp_path: Path) -> None:
    def restored(run: muster.Run, norm: torch.nn.Module) -> muster.Run:
        run.restore(model=norm, own=muster.PerRank(muster.PlainState(dict, dict), early=True))
        return run

    def work(rank: int) -> None:
        form = {"rank": rank, "localRank": rank, "worldSize": 2}
        norm, new = torch.nn.BatchNorm1d(2, momentum=1), torch.nn.BatchNorm1d(2)
        first = restored(entered(tmp_path, 0, **form), norm)
        for _ in first.steps(1):
            norm(torch.full((4, 2), rank + 1.0))
        first.leaves()
        torch.distributed.barrier()
        restored(entered(tmp_path, 1, first if rank else None, sourceRank=1, needState=[0], **form), new)
        assert new.running_mean.tolist() == [rank + 1.0] * 2

    assert ranks(2, work) == [0, 0]


def test_a_first_step_other_than_0_is_held_only_once_a_step_has_committed(tmp_path: Path) -> None:
    for cut, held in ((("forward", 3), 0), (("forward", 4), 4)):
        run = entered(tmp_path, 0)
        with cut_short(run):
            Framework().train(run, cut, first=3)
        assert run.held == held


def test_an_optimizer_is_unwrapped_when_the_run_is_left(tmp_path: Path) -> None:
    optimizer, run = Framework().optimizer, entered(tmp_path, 0)
    run.restore(optimizer=optimizer)
    assert "step" in vars(optimizer)
    run.leaves()
    assert "step" not in vars(optimizer)


def test_weights_that_an_evaluation_has_swapped_are_not_taken_for_the_state(tmp_path: Path) -> None:
    framework, run = Framework(), entered(tmp_path, 0)
    run.restore(model=framework.model, optimizer=framework.optimizer)
    with mock.patch("muster._state.rollback.CHECKSUM_SHARE", 1e-12):
        for _ in range(4):
            run.begin_step()
            run.commit_step(tail=True)
        run.guard_parameters()
    framework.model[0].weight.data.mul_(2)
    assert run.leaves() == -1


@pytest.mark.parametrize("in_tail", [True, False])
def test_a_rank_whose_state_dict_raises_between_two_points_holds_no_step(tmp_path: Path, in_tail: bool) -> None:
    framework, run = Framework(), entered(tmp_path, 0)
    schedule = torch.optim.lr_scheduler.ExponentialLR(framework.optimizer, 0.5)
    run.restore(model=framework.model, optimizer=framework.optimizer, schedule=schedule)
    run.begin_step()
    if in_tail:
        framework.optimizer.step()
        run.commit_step(tail=True)
    framework.optimizer.param_groups[0]["lr"] /= 2
    with mock.patch.object(schedule, "state_dict", side_effect=CutShortError), pytest.raises(CutShortError):
        run.end_tail() if in_tail else run.commit_step()
    assert run.leaves() == -1


def test_a_tail_that_cannot_be_undone_is_not_repeated() -> None:
    def record(rank: int, pending: bool) -> Record:
        return Record(rank, 2, 5, 1, True, {}, {}, pending)

    survivor = [record(0, True), record(0, False)]
    assert tail.is_pending([Report(Stage.UNDOABLE, survivor)])
    assert not tail.is_pending([Report(Stage.DONE, survivor)])
    with pytest.raises(LostError):
        tail.is_pending([Report(Stage.DONE, [*survivor, record(1, True)])])
