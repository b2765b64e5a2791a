"""Lightning resumes from its own checkpoint with the weights of an undisturbed run without Muster. Ranks are forks of this process."""

from __future__ import annotations

import contextlib
import os
import pickle
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import lightning
import pytest
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from muster import adapters
from muster._agent import script
from muster._frameworks import hooks
from muster._frameworks.lightning import LightningAdapter, own_checkpoints
from muster._groups import signing
from muster._groups.meeting import Meeting
from muster._recovery import progress, stop
from muster._snapshots import choice, store
from test_lightning import Job, ranks
from torch.utils.data import DataLoader, Dataset, IterableDataset

IN_PLACE, FROM_MEMORY, OWN_CHECKPOINT = "in place", "from memory", "own checkpoint"
ROWS = torch.arange(48.0).reshape(24, 2) / 48
REPEATS = "reads this epoch's data from its start again"


class Augmented(Dataset[torch.Tensor]):
    def __len__(self) -> int:
        return len(ROWS)

    def __getitem__(self, index: int) -> torch.Tensor:
        return ROWS[index] + torch.rand(2)


class Stream(IterableDataset[torch.Tensor]):
    def __iter__(self) -> Iterator[torch.Tensor]:
        yield from ROWS[torch.randperm(len(ROWS))]


WORKERS = {"num_workers": 2, "multiprocessing_context": "fork"}
LOADERS: dict[str, Callable[[], Any]] = {
    "shuffled": lambda: DataLoader(Augmented(), 4, shuffle=True),
    "own generator": lambda: DataLoader(Augmented(), 4, shuffle=True, generator=torch.Generator().manual_seed(3)),
    "workers": lambda: DataLoader(Augmented(), 4, shuffle=True, **WORKERS),
    "persistent workers": lambda: DataLoader(Augmented(), 4, shuffle=True, persistent_workers=True, **WORKERS),
    "stream": lambda: DataLoader(Stream(), 4),
}


class Model(lightning.LightningModule):
    def __init__(self, job: Job) -> None:
        super().__init__()
        self.layers, self.job = torch.nn.Sequential(torch.nn.Linear(2, 8), torch.nn.Dropout(), torch.nn.Linear(8, 1)), job

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        self.job.end_at(self.global_step + 1)
        return self.layers(batch).square().mean()

    def validation_step(self, batch: torch.Tensor) -> None:
        self.layers(batch + torch.rand(2))

    def configure_optimizers(self) -> Any:
        return torch.optim.AdamW(self.parameters(), lr=0.1)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(signing, "key", lambda: b"of this run")


def enter(level: str | None, job: Job, size: int, patches: contextlib.ExitStack) -> None:
    if level == IN_PLACE:
        patches.enter_context(mock.patch.multiple(adapters, train=job.train, first_world_size=lambda: size))
        patches.enter_context(mock.patch("muster._agent.script.session"))
        LightningAdapter(lightning.pytorch).install()
    elif level:
        os.environ["MUSTER_GENERATION"] = "1"
        empty = mock.Mock(foreign_step=0, meeting=Meeting(), **{"load.return_value": None, "is_due.return_value": False})
        empty.choice = mock.Mock(newest_step=0, **{"decide.return_value": choice.Decision(choice.OWN)})
        store.claim, store.unclaimed = lambda _: empty if level == FROM_MEMORY else None, lambda: None
        stop.enter, progress.reporter = mock.Mock(), mock.Mock()
        agent = mock.Mock(generation=1, welcome={"controlPage": os.path.abspath("page")})
        agent.link.send = lambda kind_of_message, text="", **_: job.lines.append(text)
        script.connected = lambda: agent
        hooks.imported("muster._frameworks.lightning:LightningAdapter", lightning.pytorch, 25, os.getcwd())


def weights(level: str | None, loader: str, size: int = 1, after: int = 0, dies_in: int = 0, earlier_fits: int = 0, checks: int = 0) -> Any:
    """Trains in a new folder, and returns the final weights. A first start keeps its checkpoints in `saved`.

    after: the step of the checkpoint to resume from
    dies_in: the step in which a group ends that recovers in place
    checks: the batches between two validations, each of which is followed by a checkpoint; 0: each step has a checkpoint"""
    saved, home = Path("saved").absolute(), Path(f"start{len(list(Path().glob('start*')))}").absolute()
    home.mkdir()

    def work(rank: int) -> None:
        os.chdir(home)
        job = Job(rank, [*([(size, dies_in)] if dies_in else []), (size, None)])
        job._export(size)
        os.environ.update(TORCHELASTIC_RUN_ID="run", MUSTER_RUN_ID="run", MUSTER_SOCKET=str(home / "socket"), GROUP_RANK="0")
        quiet = {"accelerator": "cpu", "devices": size, "logger": False, "enable_progress_bar": False, "enable_model_summary": False}
        saver = ModelCheckpoint(saved, "{step}", save_top_k=-1 if level and not after else 0, every_n_train_steps=None if checks else 1)
        with contextlib.ExitStack() as patches:
            enter(level, job, size, patches)
            for _ in range(earlier_fits):
                lightning.Trainer(max_epochs=1, enable_checkpointing=False, **quiet).fit(Model(job), LOADERS[loader]())
            torch.manual_seed(after)  # a resume must not depend on this seed
            model, trainer = Model(job), lightning.Trainer(max_epochs=3, callbacks=[saver], val_check_interval=checks or None, **quiet)
            trainer.fit(model, LOADERS[loader](), DataLoader(ROWS, 12) if checks else None, ckpt_path=saved / f"step={after}.ckpt" if after else None)
        print(*job.lines, sep="\n", flush=True)
        (home / f"weights{rank}").write_bytes(pickle.dumps([each.tolist() for each in model.parameters()]))

    assert ranks(size, work) == [0] * size
    return pickle.loads((home / "weights0").read_bytes())


@pytest.mark.parametrize(
    ("writer", "reader", "loader", "size"),
    [
        *((IN_PLACE, FROM_MEMORY, loader, 1) for loader in LOADERS),
        (IN_PLACE, FROM_MEMORY, "workers", 2),
        (IN_PLACE, OWN_CHECKPOINT, "shuffled", 2),
        (IN_PLACE, IN_PLACE, "shuffled", 2),
        (IN_PLACE, IN_PLACE, "stream", 1),
        (FROM_MEMORY, FROM_MEMORY, "shuffled", 1),
        (FROM_MEMORY, IN_PLACE, "own generator", 1),
        (OWN_CHECKPOINT, IN_PLACE, "shuffled", 2),
    ],
)
def test_a_resume_is_exact_within_an_epoch_and_after_its_last_batch(
    writer: str, reader: str, loader: str, size: int, capfd: pytest.CaptureFixture[str]
) -> None:
    expected, epoch = weights(None, loader, size), 6 // size
    assert weights(writer, loader, size) == expected
    for step in (1, epoch, epoch + 2):
        assert weights(reader, loader, size, after=step) == expected, step
    said = "".join(capfd.readouterr())
    assert REPEATS not in said
    assert "not in the order of the first time" not in said


@pytest.mark.parametrize("reader", [IN_PLACE, FROM_MEMORY])
@pytest.mark.parametrize("loader", ["persistent workers", "stream"])
def test_a_resume_after_a_validation_is_exact_within_an_epoch_and_at_its_end(reader: str, loader: str) -> None:
    expected = weights(IN_PLACE, loader, checks=3)
    for step in (6, 9):
        assert weights(reader, loader, after=step, checks=3) == expected, step


@pytest.mark.parametrize("dies_in", [9, 10])
def test_a_recovery_in_place_keeps_the_position_that_the_checkpoint_had(dies_in: int) -> None:
    expected = weights(IN_PLACE, "shuffled")
    assert weights(IN_PLACE, "shuffled", after=8, dies_in=dies_in) == expected


def test_another_run_resumes_a_distributed_sampler_exactly(monkeypatch: pytest.MonkeyPatch) -> None:
    expected = weights(IN_PLACE, "shuffled", 2)
    monkeypatch.setattr(signing, "key", lambda: b"of another run")
    assert weights(IN_PLACE, "shuffled", 2, after=4) == expected


@pytest.mark.parametrize("other", ["run", "loader", "fit"])
def test_the_position_of_another_training_is_not_used_and_one_line_says_so(
    other: str, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    weights(IN_PLACE, "shuffled")
    if other == "run":
        monkeypatch.setattr(signing, "key", lambda: b"of another run")
    weights(FROM_MEMORY, "stream" if other == "loader" else "shuffled", after=8, earlier_fits=other == "fit")
    assert capfd.readouterr().err.count(REPEATS) == 1


def test_a_checkpoint_loads_without_unpickling_code_and_one_without_a_position_is_named(capfd: pytest.CaptureFixture[str]) -> None:
    weights(IN_PLACE, "workers")
    checkpoint = torch.load("saved/step=8.ckpt", weights_only=True)
    del checkpoint[own_checkpoints.KEY]
    torch.save(checkpoint, "saved/step=8.ckpt")
    weights(IN_PLACE, "workers", after=8)
    assert "after the first 2: the checkpoint has no position in the data" in capfd.readouterr().out
