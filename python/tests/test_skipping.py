"""Updates and batches that all ranks skip, with a mock agent."""

from __future__ import annotations

import copy
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import pytest
import torch
from muster._checks import bad_batches
from muster._position.positions import DataPosition
from muster._state.validation import StateError
from processes import ranks
from torch.utils.data import DataLoader, IterableDataset

pytestmark = pytest.mark.slow

STEPS = 50
POISONED = (44, 45)


def enter(folder: Path, checks: dict[str, str], rank: int = 0, size: int = 1, former: Any = None, **more: Any) -> muster.Run:
    agent = mock.MagicMock(folder=str(folder), checks={"replicas": "0", "gradients": "false", **checks})
    agent.over.return_value = agent.halts.return_value = False
    form = {"rank": rank, "worldSize": size, "localRank": rank, "generation": 1, "startStep": 0, "sourceRank": 0, "needState": []}
    return muster.Run({**form, **more}, agent, mock.MagicMock(), former)


def anomalies(run: muster.Run) -> list[tuple[str, int]]:
    return [(call.kwargs["kind"], call.kwargs["step"]) for call in run._agent.link.send.call_args_list if call.args == ("anomaly",)]


class Script:
    """changed: the steps that have changed the model or the optimizer"""

    def __init__(self) -> None:
        torch.manual_seed(0)
        self.model = torch.nn.Sequential(torch.nn.Linear(2, 2), torch.nn.BatchNorm1d(2))
        self.optimizer = torch.optim.AdamW(self.model.parameters())
        self.changed: list[int] = []

    def train(self, run: muster.Run, batches: Any = None, steps: int = STEPS, early: bool = True, cut: int = -1) -> None:
        run.restore(model=self.model, optimizer=self.optimizer)
        for step in run.steps(steps):
            before = self.state()
            inputs = next(batches).float().repeat(2, 2) if batches else torch.randn(16, 2)

            def closure(step: int = step, inputs: torch.Tensor = inputs) -> torch.Tensor:
                self.optimizer.zero_grad()
                loss = self.model(inputs).square().mean() * (100 if step in POISONED and run.rank == run.world_size - 1 else 1)
                loss.backward()
                run.report(loss if early else None)
                return loss

            if step == cut:
                raise muster.GroupEnded
            if step % 2:
                loss = self.optimizer.step(closure)
            else:
                loss = closure()
                self.optimizer.step()
            assert self.model[0].weight.grad is not None
            run.report(loss)
            run.commit_step()
            self.changed += [step] * (before != self.state())

    def state(self) -> str:
        return repr(copy.deepcopy((self.model.state_dict(), [each["step"] for each in self.optimizer.state.values()])))

    def unchanged(self, steps: int = STEPS) -> list[int]:
        return sorted({*range(steps)} - {*self.changed})


@pytest.fixture(autouse=True, scope="module")
def _imports() -> None:
    """The first optimizer imports much of PyTorch, which each forked rank would do again."""
    Script()


class Numbers(torch.utils.data.Dataset):
    def __init__(self, *bad: int) -> None:
        self.bad = bad

    def __len__(self) -> int:
        return 8

    def __getitem__(self, index: int) -> torch.Tensor:
        if index in self.bad:
            raise ValueError(f"record {index} is corrupt")
        return torch.tensor([index])


def test_all_ranks_drop_the_update_when_the_loss_of_one_spikes(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        run, script = enter(tmp_path, {"loss-spike": "skip"}, rank, 2), Script()
        script.train(run)
        assert script.unchanged() == list(POISONED)
        assert anomalies(run) == ([] if rank else [("update-skipped", 45), ("update-skipped", 46)])

    assert ranks(2, work) == [0, 0]


def test_the_history_survives_a_recovery(tmp_path: Path) -> None:
    first, script = enter(tmp_path, {"loss-spike": "skip"}), Script()
    with pytest.raises(muster.GroupEnded):
        script.train(first, cut=43)
    first.leaves()
    script.train(enter(tmp_path, {"loss-spike": "skip"}, former=first, startStep=43, generation=2))
    assert script.unchanged() == list(POISONED)


@pytest.mark.parametrize("checks", [{}, {"loss-spike": "skip"}])
def test_a_spike_is_only_reported_by_default_and_if_the_loss_comes_too_late(tmp_path: Path, checks: dict[str, str]) -> None:
    run, script = enter(tmp_path, checks), Script()
    script.train(run, early=False)
    assert (script.unchanged(), anomalies(run)) == ([], [("loss-spike", 45)])


@pytest.mark.parametrize(("early", "held"), [(True, 44), (False, -1)])
def test_a_spike_that_is_to_be_rolled_back_is_not_committed(tmp_path: Path, early: bool, held: int) -> None:
    run = enter(tmp_path, {"loss-spike": "back"})
    with pytest.raises(muster.GroupEnded):
        Script().train(run, early=early)
    assert (run.leaves(), anomalies(run)) == (held, [("loss-spike", 45)])


def test_without_samples_the_steps_of_skipped_batches_have_no_update(tmp_path: Path) -> None:
    run, script = enter(tmp_path, {"loss-spike": "back"}, skipped=[43, 3]), Script()
    script.train(run)
    assert (script.unchanged(), anomalies(run)) == ([43, 44, 45], [])


def test_one_rank_with_samples_is_enough_for_all_to_update(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        run, script = enter(tmp_path, {}, rank, 2, skipped=[1, 2]), Script()
        if not rank:
            muster.Samples(run, 100, 4)
        script.train(run, steps=4)
        assert script.unchanged(4) == []

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("workers", [0, 2])
def test_all_ranks_skip_the_bad_batches_of_one(tmp_path: Path, workers: int) -> None:
    def work(rank: int) -> None:
        run, script = enter(tmp_path, {"bad-batches": "3"}, rank, 2), Script()
        script.train(run, run.batches(DataLoader(Numbers(0, 1, 7) if rank else Numbers(), num_workers=workers)), steps=8)
        assert script.unchanged(8) == [0, 1, 7]
        assert [step for _, step in anomalies(run)] == ([1, 2, 8] if rank else [])

    assert ranks(2, work) == [0, 0]


def test_past_the_budget_the_run_fails_with_the_exception(tmp_path: Path) -> None:
    run = enter(tmp_path, {"bad-batches": "1"})
    with pytest.raises(StateError, match=r"step 6: ValueError: record 5 is corrupt\. --max-bad-batches 1 allows no"):
        Script().train(run, run.batches(DataLoader(Numbers(2, 5))), steps=8)


def test_a_stream_that_an_exception_has_ended_is_not_continued(tmp_path: Path) -> None:
    class Stream(IterableDataset):
        def __iter__(self) -> Iterator[int]:
            yield from range(3)
            raise ValueError("the file is cut short")

    def collate(numbers: list[int]) -> float:
        return 1 / (numbers[0] - 1)

    batches = enter(tmp_path, {"bad-batches": "5"}).batches(DataLoader(Stream(), collate_fn=collate))
    assert [next(batches) for _ in range(3)] == [-1, -1, 1]
    with pytest.raises(ValueError, match="cut short"):
        next(batches)


@pytest.mark.parametrize("workers", [0, 2])
def test_an_adapter_resumes_at_any_position_among_bad_batches(tmp_path: Path, workers: int) -> None:
    def read(saved: Any, count: int) -> tuple[list[int | None], Any]:
        run, position, seen = enter(tmp_path, {"bad-batches": "3"}), DataPosition(), []
        state = position.state(run).value
        state.load_state_dict(saved)
        run.begin_step()
        batches = position.iterate(DataLoader(Numbers(0, 4, 5), num_workers=workers), 0)
        for _, batch in zip(range(count), batches):
            seen.append(None if run.skipping._error else int(batch))
            run.skipping._error = None
        saved = state.state_dict()
        list(batches)  # workers that are left to the garbage collector take seconds to end
        return seen, saved

    for cut in (5,) if workers else (1, 4, 5):
        before, saved = read(None, cut)
        assert before + read(saved, 8)[0] == [None, 1, 2, 3, None, None, 6, 7]


@pytest.mark.parametrize("workers", [0, 1])
def test_the_step_of_a_bad_batch_of_samples_is_known(tmp_path: Path, workers: int) -> None:
    samples = muster.Samples(enter(tmp_path, {}, startStep=1), 8, 2)
    with pytest.raises(ValueError, match="corrupt") as raised:
        list(DataLoader(Numbers(samples.indices(3)[0]), batch_sampler=samples, num_workers=workers))
    assert bad_batches.step_of(raised.value) == 4
    assert bad_batches.headline(raised.value) == f"ValueError: record {samples.indices(3)[0]} is corrupt"
    traceback.clear_frames(raised.tb)
