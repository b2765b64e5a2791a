"""Lightning's adapter on ranks that are forks of this process. An exception on all ranks stands for the end of a group."""

from __future__ import annotations

import contextlib
import os
import pickle
import random
import sys
from pathlib import Path
from typing import Any
from unittest import mock

import lightning
import pytest
import torch
import torch.distributed as dist
import torchmetrics
from lightning.pytorch.cli import SaveConfigCallback
from muster import Run, adapters, stateless
from muster._frameworks.lightning import LightningAdapter
from muster._frameworks.lightning.checkpoints import CheckpointFiles
from muster._frameworks.lightning.counters import Counters
from muster._frameworks.lightning.metrics import Metrics
from muster._frameworks.lightning.own_state import OwnState
from muster._frameworks.lightning.package import Package
from muster._launch.footprint import HOOKS_VARIABLE
from muster._objects import packing
from muster._patching import Patches
from muster._state import records
from muster._state.validation import StateError
from torch.utils.data import DataLoader

sys.path.insert(0, str(Path(__file__).parents[1]))
from processes import ranks

SAMPLES = 24


class Killed(BaseException):
    pass


class Job:
    """groups: the world size of each group, and the step in which it ends; None for the last group"""

    def __init__(self, rank: int, groups: list[tuple[int, int | None]]) -> None:
        stateless(self)
        self.rank, self.groups, self.ends_in = rank, groups, None
        self.lines: list[str] = []
        self.seen: list[int] = []

    def train(self, function: Any, *_: Any, **__: Any) -> None:
        """Replaces `adapters.train`."""
        run, step = None, 0
        for generation, (size, ends_in) in enumerate(self.groups, 1):
            if self.rank >= size:
                return
            self.ends_in = ends_in
            self._export(size)
            dist.destroy_process_group()
            dist.init_process_group("gloo", f"file://{os.getcwd()}/store{generation}", rank=self.rank, world_size=size)
            form = {"rank": self.rank, "localRank": self.rank, "worldSize": size, "generation": generation, "startStep": step}
            agent = mock.MagicMock(folder=".", **{"over.return_value": False})
            run = Run({**form, "sourceRank": 0, "needState": []}, agent, mock.MagicMock(), run)
            run.say, self.run = self.lines.append, run
            with contextlib.suppress(*(() if self.ends_in is None else (Killed, RuntimeError))):
                function(run)
            step = max(0, run.leaves())
            dist.barrier()

    def end_at(self, step: int) -> None:
        if step == self.ends_in:
            raise Killed

    def _export(self, size: int) -> None:
        os.environ.update(RANK=str(self.rank), LOCAL_RANK=str(self.rank), WORLD_SIZE=str(size), LOCAL_WORLD_SIZE=str(size))

    def fit(self, divides: bool = False, model: Any = None, **options: Any) -> None:
        first = self.groups[0][0]
        self._export(first)
        os.environ.update(TORCHELASTIC_RUN_ID="run", MUSTER_RUN_ID="run", MUSTER_SOCKET=os.path.abspath("socket"), GROUP_RANK="0")
        os.environ[HOOKS_VARIABLE] = f"25:{os.getcwd()}"
        torch.set_num_threads(1)
        quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"), False)
        with mock.patch.multiple(adapters, train=self.train, first_world_size=lambda: first), mock.patch("muster._agent.script.session"):
            LightningAdapter(lightning.pytorch).install()
            lightning.Trainer(accelerator="cpu", max_epochs=1, **quiet, **options).fit(model or Model(self, divides))


class Model(lightning.LightningModule):
    def __init__(self, job: Job, divides: bool) -> None:
        super().__init__()
        self.job, self.divides, self.layer = job, divides, torch.nn.Linear(1, 1)

    def train_dataloader(self) -> DataLoader[Any]:
        numbers = range(SAMPLES)
        sampler = torch.utils.data.DistributedSampler(numbers, shuffle=False)
        return DataLoader(numbers, 4 // self.trainer.world_size if self.divides else 2, sampler=sampler)

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        self.job.end_at(self.global_step + 1)
        self.job.seen += batch.tolist()
        return self.layer(batch.float()[:, None]).mean()

    def configure_optimizers(self) -> Any:
        return torch.optim.SGD(self.parameters(), lr=0.01)


class Normalized(Model):
    """A recovery calls `on_train_epoch_start` again, since no version counter shows its write."""

    def __init__(self, job: Job) -> None:
        super().__init__(job, divides=False)
        self.layer = torch.nn.Sequential(torch.nn.BatchNorm1d(1), self.layer)

    def on_train_epoch_start(self) -> None:
        self.layer[0].running_mean.data.zero_()

    def on_train_batch_start(self, *_: Any) -> None:
        if self.global_step == 2:
            mean = self.layer[0].running_mean.numpy().tobytes()
            self.job.seen.append((mean, records.encode(self.job.run.own._committed).count(mean)))


@pytest.mark.parametrize("broadcasts", [False, True])
def test_running_statistics_are_restored_and_recorded_once_where_ddp_broadcasts_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, broadcasts: bool
) -> None:
    monkeypatch.chdir(tmp_path)

    def work(rank: int) -> None:
        job = Job(rank, [(2, 3), (2, None)])
        job.fit(model=Normalized(job), devices=2, strategy=lightning.pytorch.strategies.DDPStrategy(broadcast_buffers=broadcasts))
        before, after = (each for each in job.seen if isinstance(each, tuple))
        assert before[0] == after[0] != bytes(4), job.seen
        assert before[1] == 1 or not broadcasts, job.seen

    assert ranks(2, work) == [0, 0]


class Growing:
    """A collator with a curriculum."""

    def __init__(self) -> None:
        self.batches = 0

    def __call__(self, numbers: list[int]) -> torch.Tensor:
        self.batches += 1
        return torch.tensor(numbers) + 100 * self.batches


class Numbers(torch.utils.data.IterableDataset[int]):
    def __iter__(self) -> Any:
        return iter(range(SAMPLES // 2))


class WithCurriculum(Model):
    def __init__(self, job: Job, data: Any) -> None:
        super().__init__(job, divides=False)
        self.data, self.collator = data, Growing()

    def train_dataloader(self) -> DataLoader[Any]:
        return DataLoader(self.data, 2, collate_fn=self.collator)


@pytest.mark.parametrize("data", [range(SAMPLES // 2), Numbers()], ids=["sized", "stream"])
def test_a_collator_counts_each_batch_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, data: Any) -> None:
    monkeypatch.chdir(tmp_path)

    def work(rank: int) -> None:
        job = Job(rank, [(2, 2), (2, 4), (2, None)])
        job.fit(model=WithCurriculum(job, data), devices=2, strategy="ddp", use_distributed_sampler=False)
        assert job.seen == [number + 100 * (number // 2 + 1) for number in range(SAMPLES // 2)], job.seen

    assert ranks(2, work) == [0, 0]


class Edited(Model):
    """Its batch size changes with the world size, but does not keep the global batch."""

    def train_dataloader(self) -> DataLoader[Any]:
        return DataLoader(range(SAMPLES), self.trainer.world_size, sampler=super().train_dataloader().sampler)


@pytest.mark.parametrize(("kind", "divides", "steps"), [(Model, False, 6), (Model, True, 6), (Edited, False, 10)])
def test_a_smaller_group_ends_the_epoch_and_keeps_or_reports_the_global_batch(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: type[Model], divides: bool, steps: int
) -> None:
    monkeypatch.chdir(tmp_path)

    def work(rank: int) -> None:
        job = Job(rank, [(2, 3), (1, None)])
        job.fit(model=kind(job, divides))
        if rank == 0:
            assert job.seen == [0, 2, 4, 6, *range(8, SAMPLES)], job.seen
            change = "the global batch changes from 4 to 2 after step 2, because the script's batch size is 1 instead of 2"
            assert [line for line in job.lines if "changes from 4" in line] == [change] * (kind is Edited), job.lines
            assert job.run.step == steps

    assert ranks(2, work) == [0, 0]


class Scored(Model):
    """Its metric gains so many numbers in each batch, from that step on."""

    def __init__(self, job: Job, numbers: int, first_step: int) -> None:
        super().__init__(job, divides=False)
        self.scores, self.numbers, self.first_step = torchmetrics.CatMetric(), numbers, first_step

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        if self.global_step + 1 >= self.first_step:
            self.scores.update(torch.ones(self.numbers))
        return super().training_step(batch)


@pytest.mark.parametrize(("numbers", "first_step", "outcome"), [(100, 1, ""), (30_000, 1, "restart"), (200_000, 2, "doubt")])
def test_a_metric_that_is_too_large_for_a_record_is_not_lost_silently(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, numbers: int, first_step: int, outcome: str
) -> None:
    monkeypatch.chdir(tmp_path)

    def work(rank: int) -> None:
        job = Job(rank, [(2, 3), (1, None)])
        with mock.patch.object(adapters, "restart_as_whole") as restart, mock.patch.object(Run, "doubt") as doubt:
            job.fit(model=Scored(job, numbers, first_step))
        assert ["`scores`" in call.args[0] for call in restart.call_args_list] == [True] * (outcome == "restart")
        assert sum("`scores`" in call.args[1] for call in doubt.call_args_list) == (outcome == "doubt" and rank == 0)

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("foreign", [False, True])
def test_a_new_start_overwrites_only_the_config_of_its_own_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, foreign: bool) -> None:
    monkeypatch.chdir(tmp_path)
    config = tmp_path / "config.yaml"
    if foreign:
        config.write_text("earlier")

    def work(rank: int) -> None:
        parser = mock.Mock(save=lambda text, path, **_: Path(path).write_text(text))
        with pytest.raises(RuntimeError, match="to NOT exist") if foreign else contextlib.nullcontext():
            Job(rank, [(2, 1), (2, None)]).fit(callbacks=[SaveConfigCallback(parser, "own")])

    assert ranks(2, work) == [0, 0]
    assert config.read_text() == ("earlier" if foreign else "own")


def test_a_resumed_run_overwrites_only_its_own_checkpoints(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_SOCKET", str(tmp_path / "socket"))
    callback = lightning.pytorch.callbacks.ModelCheckpoint(tmp_path / "saved")
    trainer = lightning.Trainer(accelerator="cpu", logger=False, callbacks=[callback])
    package = mock.Mock(root=lightning.pytorch)
    own, foreign = (str(tmp_path / "saved" / name) for name in ("own.ckpt", "foreign.ckpt"))
    with Patches() as patches:
        before = CheckpointFiles(package, trainer, mock.Mock(rank=0, step=1, form={}), patches).state()
        trainer.strategy.save_checkpoint({}, own)
    Path(foreign).write_text("of another run")

    with Patches() as patches:
        CheckpointFiles(package, trainer, mock.Mock(rank=0, step=1, form={"restoreFrom": "storage"}), patches).load(before)
        assert [callback.file_exists(path, trainer) for path in (own, foreign)] == [False, True]


def test_counters_are_stored_as_lightning_had_them_when_they_were_read() -> None:
    trainer = lightning.Trainer(accelerator="cpu", logger=False)
    fit, counters = trainer.fit_loop, Counters(trainer)
    counters.state()
    fit.epoch_loop.batch_progress.increment_by(7, is_last_batch=True)
    fit.epoch_loop._batches_that_stepped = 5
    expected = fit.state_dict()
    with mock.patch.object(type(fit.epoch_progress), "state_dict", side_effect=AssertionError("a deep copy")):
        state = counters.state()
    fit.epoch_loop.batch_progress.increment_by(1)
    stored = records.dumps(state)
    assert pickle.loads(stored)["fit_loop"] == expected
    assert b"muster" not in stored


def test_counters_that_lightning_no_longer_reads_stop_the_run() -> None:
    trainer = lightning.Trainer(accelerator="cpu", logger=False)
    trainer.fit_loop.epoch_progress.increment_by(3)
    state = Counters(trainer).state()
    resumed = lightning.Trainer(accelerator="cpu", logger=False)
    Counters(resumed).load(state)
    assert (resumed.current_epoch, resumed.fit_loop.restarting) == (3, False)

    state = pickle.loads(pickle.dumps(state))
    state["fit_loop"]["former_name"] = state["fit_loop"].pop("epoch_progress")
    with pytest.raises(StateError, match=r"reads the saved step, epoch and batch \(0, 3, -1\) as \(0, 0, -1\)"):
        Counters(lightning.Trainer(accelerator="cpu", logger=False)).load(state)


def test_the_record_of_a_rank_names_no_class_of_lightning() -> None:
    stopping = lightning.pytorch.callbacks.EarlyStopping("loss", patience=0)
    trainer = lightning.Trainer(accelerator="cpu", logger=False, callbacks=[stopping])
    trainer.strategy.connect(Model(Job(0, []), divides=False))
    own = OwnState(Package(lightning.pytorch), trainer)
    for loss in (1.0, 2.0):
        trainer.callback_metrics["loss"] = torch.tensor(loss)
        stopping._run_early_stopping_check(trainer)
    assert trainer.should_stop
    assert own.state()["attributes"]["EarlyStopping"]["wait_count"] == 1
    assert b"lightning" not in records.dumps(own.state())


def test_metrics_are_pickled_again_after_each_change_and_only_then() -> None:
    trainer, model, draws = lightning.Trainer(accelerator="cpu", logger=False), Model(Job(0, []), divides=False), random.Random(0)
    model.mean, model.scores = torchmetrics.MeanMetric(), torchmetrics.CatMetric()
    trainer.strategy.connect(model)
    package, results, connector = Package(lightning.pytorch), trainer.fit_loop.epoch_loop._results, trainer._logger_connector
    changes = (
        lambda value: results.log("training_step", draws.choice("abc"), value, on_step=True),
        lambda value: connector._callback_metrics.update(results.metrics(on_step=True)["callback"]),
        lambda value: connector._progress_bar_metrics.update({draws.choice("abc"): value.item()}),
        lambda value: connector._logged_metrics.setdefault("nested", {}).update(inner=value),
        lambda value: setattr(connector, "_current_fx", str(value)),
        lambda value: results.reset(),
        lambda value: model.mean.mean_value.add_(value),
        lambda value: model.scores.value.append(value),
        model.mean.update,
    )
    metrics = Metrics(package, trainer, packing.Packer())
    for _ in range(300):
        draws.choice(changes)(torch.tensor(draws.random()))
        pickled = metrics.pickled()
        assert pickle.loads(records.dumps(pickled)) == Metrics(package, trainer, packing.Packer()).state()
        assert metrics.pickled() is pickled
