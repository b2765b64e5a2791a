"""Two ranks with faulty gradients. The agent is a mock, and a replay enters the training function again in the same group."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import pytest
import torch
from muster._checks import gradient_norms
from processes import ranks
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import allreduce_hook
from torch.nn.parallel import DistributedDataParallel
from torch.utils.checkpoint import checkpoint

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(torch.__version__ < "2.4", reason="needs a gradient scaler and fused optimizers on CPUs"),
]

STEPS = 12
FAULTY = 11  # the step, from 1


class Net(torch.nn.Sequential):
    def __init__(self, is_checkpointed: bool) -> None:
        layers = torch.nn.Linear(8, 8), torch.nn.BatchNorm1d(8), torch.nn.Dropout(), torch.nn.Tanh(), torch.nn.Linear(8, 1)
        super().__init__(*layers)
        self.is_checkpointed, self.calls, self.log = is_checkpointed, 0, None

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        self.calls += 1
        if self.log is not None:
            self.log.append(len(x))
        for layer in self:
            wraps = self.is_checkpointed and isinstance(layer, torch.nn.Linear)
            x = checkpoint(layer, x.requires_grad_(), use_reentrant=True) if wraps else layer(x)
        return x


class Job:
    """One rank's script, with accumulation, clipping and uneven batches.

    fault: changes a gradient of rank 1
    poison: multiplies rank 1's loss in the faulty step"""

    def __init__(self, folder: Path, rank: int, fault: Callable[..., Any] | None = None, poison: float = 1, **options: Any) -> None:
        self.folder, self.rank, self.fault, self.poison, self.options = folder, rank, fault, poison, options
        self.agent = mock.MagicMock(folder=str(folder), **{"over.return_value": False, "wait_for_end.return_value": True})
        self.agent.checks = {"gradients": str(options.get("checked", True)).lower(), "recompute-every": str(options.get("every", 0))}
        self.generations = 0
        folder.mkdir(exist_ok=True)

    def run(self) -> Job:
        run = None
        while self.generations < self.options.get("generations", 5):
            self.generations += 1
            form = {"rank": self.rank, "localRank": self.rank, "worldSize": 2, "sourceRank": 0, "needState": []}
            run = muster.Run({**form, "generation": self.generations, "startStep": run.held if run else 0}, self.agent, mock.Mock(), run)
            run.gradients.can_replay = self.options.get("can_replay", True)
            with contextlib.suppress(muster.GroupEnded):
                self.train(run)
                break
            run.leaves()
        return self

    def train(self, run: muster.Run) -> None:
        torch.manual_seed(self.rank)
        self.model = model = Net(self.options.get("checkpointed", False))
        model.log = self.options.get("log")
        optimizer = torch.optim.AdamW(model.parameters(), fused=self.options.get("fused"))
        scaler = torch.amp.GradScaler("cpu", enabled="fused" in self.options)
        run.restore(model=model, optimizer=optimizer, scaler=scaler)
        parallel = DistributedDataParallel(model, **self.options.get("ddp", {}))
        parallel.register_comm_hook(None, allreduce_hook)
        if self.fault and self.rank == 1:
            model[0].weight.register_hook(lambda gradient: self.fault(gradient, run))
        for step in run.steps(STEPS):
            optimizer.zero_grad()
            for context in (parallel.no_sync(), contextlib.nullcontext()):
                with context:
                    with torch.autocast("cpu", enabled=self.options.get("bf16", False)):
                        loss = parallel(torch.randn(4 + self.rank + step % 3, 8) * self.options.get("data", lambda _: 1)(run)).square().mean()
                    scaler.scale(loss * (self.poison if (self.rank, step + 1) == (1, FAULTY) else 1)).backward()
            scaler.unscale_(optimizer)
            torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            scaler.step(optimizer)
            scaler.update()
            run.report(self.options.get("loss", loss))

    def sent(self, kind: str) -> list[dict[str, Any]]:
        return [call.kwargs for call in self.agent.link.send.call_args_list if call.args == (kind,)]

    def anomalies(self) -> list[tuple[str, int, list[int], int]]:
        return [(each["kind"], each["step"], each["ranks"], each["soundStep"]) for each in self.sent("anomaly")]

    def result(self) -> Any:
        return [each.tolist() for each in self.model.parameters()], self.model[1].running_mean.tolist(), torch.rand(1).item()


def once(factor: float) -> Callable[..., Any]:
    return lambda gradient, run: gradient * factor if (run.generation, run.step + 1) == (1, FAULTY) else gradient


def on_both_ranks(work: Callable[[int], None]) -> None:
    torch.optim.SGD([torch.zeros(1)], lr=1)  # Its imports take a second, which the forks are spared.
    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize(
    ("factor", "options"),
    [
        (math.nan, {"ddp": {"find_unused_parameters": True}}),
        (2.0**16, {"bf16": True, "ddp": {"gradient_as_bucket_view": True}}),
        (2.0**16, {"checkpointed": True}),
    ],
)
def test_a_wrong_gradient_is_replayed_blamed_and_leaves_no_trace(tmp_path: Path, factor: float, options: dict) -> None:
    def work(rank: int) -> None:
        expected = Job(tmp_path / "calm", rank, checked=False, **options).run().result()
        job = Job(tmp_path, rank, once(factor), **options).run()
        assert job.result() == expected
        assert job.anomalies() == ([] if rank else [("step-suspect", FAULTY, [], FAULTY - 1), ("device-wrong", FAULTY, [1], FAULTY)])

    on_both_ranks(work)


@pytest.mark.parametrize("poison", [1e6, math.nan])
def test_a_poisoned_batch_is_replayed_once_and_training_continues_as_it_would_have(tmp_path: Path, poison: float) -> None:
    def work(rank: int) -> None:
        expected = Job(tmp_path / "calm", rank, poison=poison, checked=False).run().result()
        job = Job(tmp_path, rank, poison=poison).run()
        assert (repr(job.result()), job.generations) == (repr(expected), 2)
        assert job.anomalies()[1:] == ([] if rank else [("step-confirmed", FAULTY, [1], FAULTY)])

    on_both_ranks(work)


def test_no_rank_is_blamed_if_the_replay_has_other_data(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        job = Job(tmp_path, rank, once(2.0**16), data=lambda run: 1 if run.generation == 1 else -1).run()
        assert job.anomalies()[1:] == ([] if rank else [("gradient-spike", FAULTY, [], FAULTY)])

    on_both_ranks(work)


@pytest.mark.parametrize("fused", [False, True])
def test_an_overflow_that_the_scaler_skips_is_no_alarm(tmp_path: Path, fused: bool) -> None:
    def work(rank: int) -> None:
        job = Job(tmp_path, rank, once(math.inf), fused=fused).run()
        assert (job.anomalies(), job.generations) == ([], 1)

    on_both_ranks(work)


def test_without_a_replay_only_the_rank_that_is_the_cause_reports(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        job = Job(tmp_path, rank, once(math.nan), can_replay=False).run()
        assert (job.anomalies(), job.generations) == ([("not-finite", FAULTY, [1], FAULTY)] if rank else [], 1)
        assert Job(tmp_path / "loss", rank, loss=math.inf).run().anomalies() == ([("not-finite", 1, [1], 1)] if rank else [])

    on_both_ranks(work)


def test_a_wrong_gradient_between_two_measurements_is_replayed_and_blamed(tmp_path: Path) -> None:
    def data(run: muster.Run) -> int:
        if run.step == FAULTY - 2:
            run.gradients.follow(4)
        return 1

    def work(rank: int) -> None:
        expected = Job(tmp_path / "calm", rank, checked=False).run().result()
        job = Job(tmp_path, rank, once(2.0**16), data=data).run()
        assert (job.result(), job.anomalies()[1:]) == (expected, [] if rank else [("device-wrong", FAULTY, [1], FAULTY)])

    on_both_ranks(work)


def test_slices_cover_each_element_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gradient_norms, "CPU_ELEMENTS_MAX", 1500)
    weight = torch.nn.Parameter(torch.zeros(100, 101))
    norms, squares = gradient_norms.GradientNorms([weight], []), []
    for step in range(norms.slices):
        weight.grad = None
        norms.begin(step)
        weight.sum().backward()
        squares.append(round(norms.end() ** 2))
    assert (len(squares), sum(squares)) == (7, weight.numel())


def test_many_tensors_need_one_hook_and_are_measured_in_turn() -> None:
    def work(_: int) -> None:
        model = torch.nn.Sequential(*(torch.nn.Linear(1, 1, bias=False) for _ in range(3 * gradient_norms.CPU_TENSORS_MAX)))
        for layer in model:
            torch.nn.init.ones_(layer.weight)
        wrapper = DistributedDataParallel(model)
        norms, squares = gradient_norms.GradientNorms(list(model.parameters()), [wrapper]), []
        for step in range(norms.slices):
            model.zero_grad()
            norms.begin(step)
            wrapper(torch.ones(1)).backward()
            squares.append(round(norms.end() ** 2))
            assert len(norms.local.read()) == squares[-1] <= gradient_norms.CPU_TENSORS_MAX + 1
            assert [bool(p._post_accumulate_grad_hooks) for p in model.parameters()] == [True] + [False] * (len(model) - 1)
        assert sum(squares) == len(model) + norms.slices - 1  # the first is in each

    on_both_ranks(work)


def test_a_model_that_leaves_out_its_last_gradient_is_measured_again_from_the_next_step() -> None:
    class Branches(torch.nn.ModuleList):
        def forward(self, branch: int) -> torch.Tensor:
            return self[branch].weight.sum()

    def work(_: int) -> None:
        model = Branches(torch.nn.Linear(1, 1, bias=False) for _ in range(2))
        wrapper = DistributedDataParallel(model, find_unused_parameters=True)
        norms, found = gradient_norms.GradientNorms(list(model.parameters()), [wrapper]), []
        for step, branch in enumerate([0, 0, 1, 1, 0, 1]):
            model.zero_grad()
            norms.begin(step)
            wrapper(branch).backward()
            found.append(norms.end())
        assert found == [1, 1, None, 1, 1, 1]

    on_both_ranks(work)


def test_a_recomputation_changes_nothing(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        expected = Job(tmp_path / "calm", rank, checked=False, bf16=True).run().result()
        job = Job(tmp_path, rank, every=6, bf16=True).run()
        assert (job.result(), job.model.calls, job.anomalies(), job.sent("tuned")) == (expected, 2 * STEPS, [], [])

    on_both_ranks(work)


@pytest.mark.parametrize(("factor", "step"), [(1.001, 12), (math.nan, FAULTY)])
def test_a_recomputation_blames_one_of_two_ranks_that_is_always_wrong_in_the_same_way(tmp_path: Path, factor: float, step: int) -> None:
    def work(rank: int) -> None:
        def fault(gradient: torch.Tensor, run: muster.Run) -> torch.Tensor:
            return gradient * factor if run.step + 1 >= FAULTY else gradient

        job = Job(tmp_path, rank, fault, every=4, generations=2).run()
        assert job.anomalies()[-1:] == ([] if rank else [("device-wrong", step, [1], 8)])

    on_both_ranks(work)


@pytest.mark.parametrize(("options", "reason"), [({"log": []}, "changes `log`"), ({"checkpointed": True}, "raised RuntimeError")])
def test_a_model_that_cannot_be_recomputed_is_skipped_with_one_message(tmp_path: Path, options: dict, reason: str) -> None:
    def work(rank: int) -> None:
        job = Job(tmp_path, rank, every=4, **options).run()
        assert [reason in each["text"] for each in job.sent("tuned")] == ([] if rank else [True])
        assert (job.anomalies(), job.generations) == ([], 1)

    on_both_ranks(work)
