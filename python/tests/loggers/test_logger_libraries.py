"""The hooks in the real libraries, offline. Each attempt is a fork, and what it starts ends with it, as under an agent."""

from __future__ import annotations

import atexit
import os
import shutil
import signal
import sys
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest import mock

import pytest

sys.path.append(str(Path(__file__).resolve().parents[3] / "cli/src/test/resources/frameworks"))
import logged

os.environ.update(logged.OFFLINE)

import mlflow
import torch
import wandb
import yaml
from muster._before_script import muster_hooks
from muster._loggers import event_files, journal, process, wandb_files
from torch.utils.tensorboard import SummaryWriter

NINE = [(step, float(step)) for step in range(1, 10)]


@pytest.fixture(autouse=True)
def _in_a_new_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MLFLOW_TRACKING_URI", str(tmp_path / "mlruns"))


def attempt(generation: int, script: Callable[[], object], is_killed: bool = False, ranks: int = 1) -> None:
    """Runs the script as the last rank."""
    pid = os.fork()
    if not pid:
        code = 1
        try:
            atexit._clear()
            os.environ.update(RANK=str(ranks - 1), WORLD_SIZE=str(ranks), LOCAL_WORLD_SIZE=str(ranks))
            os.environ.update(MUSTER_GENERATION=str(generation), MUSTER_LOGGERS=os.path.abspath("saved"))
            muster_hooks.follow_loggers(os.path.abspath("run"))
            script()
            if is_killed:
                for children in Path("/proc/self/task").glob("*/children"):
                    for child in children.read_text().split():
                        os.kill(int(child), signal.SIGKILL)
            else:
                atexit._run_exitfuncs()
            code = 0
        except BaseException:  # noqa: BLE001
            traceback.print_exc()
        finally:
            os._exit(code)
    assert os.waitpid(pid, 0)[1] == 0


def steps(first: int, last: int) -> Iterator[int]:
    for step in range(first, last + 1):
        process.step = lambda step=step: step
        yield step


def board(first: int, last: int, offset: float = 0, lost_from: int = 0, **options: object) -> None:
    """offset: added to the values from step 3 on; lost_from: the first step that stays in the queue"""
    writer = SummaryWriter(**options)
    for step in steps(first, last):
        if step == lost_from:
            writer.file_writer.event_writer.add_event = lambda _: None
        writer.add_scalar("loss", step + offset * (step >= 3), step)
        writer.add_image("image", torch.rand(3, step, 2), step)
    writer.flush()


@pytest.mark.parametrize("options", [{}, {"purge_step": 3}])
def test_tensorboard_has_the_redone_values_in_the_place_of_the_first(options: dict[str, int]) -> None:
    attempt(1, lambda: board(1, 6, offset=100, lost_from=6), is_killed=True)
    attempt(2, lambda: board(3, 4, offset=50, **options), is_killed=True)
    attempt(3, lambda: board(3, 9, **options))
    assert logged.in_tensorboard("loss") == [NINE]


def test_tensorboard_gets_what_a_killed_process_had_queued() -> None:
    attempt(1, lambda: board(1, 6, lost_from=4), is_killed=True)
    attempt(2, lambda: board(6, 9))
    assert logged.in_tensorboard("loss") == [NINE]


@pytest.mark.parametrize("sizes", [(4, 2, 4), (2, 8, 1)])
def test_the_last_rank_logs_each_step_once_over_resizes(sizes: tuple[int, ...]) -> None:
    attempt(1, lambda: board(1, 6), is_killed=True, ranks=sizes[0])
    attempt(2, lambda: board(4, 8), is_killed=True, ranks=sizes[1])
    attempt(3, lambda: board(5, 9), ranks=sizes[2])
    assert logged.in_tensorboard("loss") == [NINE]


@pytest.mark.parametrize("redone", [3, 5000])
def test_tensorboard_reads_only_the_end_of_a_long_run(redone: int) -> None:
    def train(first: int, last: int) -> None:
        writer = SummaryWriter("board")
        process.step = lambda: 0
        writer.add_scalar("size", 7, 0)
        for step in steps(first, last):
            writer.add_scalar("loss", step, step)
        writer.flush()

    def resume() -> None:
        with mock.patch.object(event_files, "key_of", wraps=event_files.key_of) as events, mock.patch.object(
            journal, "Row", wraps=journal.Row
        ) as rows:
            train(20_000 - redone, 20_001)
        assert events.call_count < 3000 + 3 * redone > rows.call_count

    attempt(1, lambda: train(1, 20_000), is_killed=True)
    attempt(2, resume)
    assert logged.in_tensorboard("size") == [[(0, 7.0)]]
    assert logged.in_tensorboard("loss") == [[(step, step) for step in range(1, 20_002)]]


def test_tensorboard_logs_where_the_script_asks_if_the_first_folder_is_unusable() -> None:
    attempt(1, lambda: board(1, 6, log_dir="2027-01-01"), is_killed=True)
    shutil.rmtree("2027-01-01")
    Path("2027-01-01").touch()
    attempt(2, lambda: board(1, 6, log_dir="2027-01-02"), is_killed=True)
    attempt(3, lambda: board(5, 9, log_dir="2027-01-03"))
    assert logged.in_tensorboard("loss") == [NINE]


def test_hyperparameters_that_each_start_adds_are_one_run_in_tensorboard() -> None:
    for generation in (1, 2, 3):
        attempt(generation, lambda: SummaryWriter("board").add_hparams({"rate": 0.1}, {"best": 1.0}), is_killed=True)
    assert logged.in_tensorboard("best") == [[(0, 1.0)]]


def test_without_a_recovery_a_step_that_is_logged_twice_stays_twice() -> None:
    attempt(1, lambda: (board(1, 9, log_dir="board"), board(1, 9, log_dir="board")))
    assert logged.in_tensorboard("loss") == [NINE + NINE]


def test_mlflow_gets_what_was_queued_and_keeps_its_first_parameters_and_values(capfd: pytest.CaptureFixture[str]) -> None:
    def train(first: int, last: int, offset: float) -> None:
        mlflow.start_run()
        assert mlflow.log_param("resume", first) == first
        mlflow.log_params({"first": first}, synchronous=False).wait()
        for step in steps(first, last):
            if (first, step) == (1, 3):
                type(mlflow.MlflowClient()._tracking_client.store).log_batch = lambda *_, **__: None
            mlflow.log_metrics({"loss": step + offset * (step == 6)}, step=step, synchronous=False).wait()
        if last == 9:
            mlflow.end_run()

    attempt(1, lambda: train(1, 6, 0), is_killed=True)
    with mock.patch.object(mlflow.MlflowClient, "get_metric_history", side_effect=SystemExit("its cost grows with the run")):
        attempt(2, lambda: train(5, 9, 0.5))
    assert logged.in_mlflow("loss") == [("FINISHED", NINE)]
    said = capfd.readouterr().err
    assert "resume stays 1 although it is now 5" in said
    assert "loss at step 6 was 6 and is now 6.5" in said


@pytest.mark.parametrize("is_reopening", [False, True])
def test_mlflow_keeps_a_run_whose_process_ends_while_it_writes_the_status(is_reopening: bool) -> None:
    def ends_within(call: Callable[[], object]) -> None:
        with mock.patch.object(yaml, "dump", lambda *_, **__: os._exit(0)):  # the file is open, and empty
            call()
        raise AssertionError("MLflow has written no status")

    def fails() -> None:
        fold(0, 1, 6, is_tagged=False)
        try:
            raise RuntimeError("Connection reset by peer")
        finally:
            ends_within(lambda: mlflow.end_run("FAILED"))

    if is_reopening:
        attempt(1, lambda: fold(0, 1, 6, is_tagged=False), is_killed=True)
        attempt(2, lambda: ends_within(mlflow.start_run))
    else:
        attempt(1, fails)
    attempt(3, lambda: fold(0, 5, 9, is_tagged=False))
    assert logged.in_mlflow("loss") == [("FINISHED", NINE)]


def test_mlflow_writes_the_status_in_place_where_no_file_can_be_replaced() -> None:
    def train() -> None:
        fold(0, 1, 8, is_tagged=False)
        mlflow.log_metric("loss", 9, step=9)
        with mock.patch.object(os, "replace", side_effect=PermissionError):
            mlflow.end_run()

    attempt(1, train)
    assert logged.in_mlflow("loss") == [("FINISHED", NINE)]
    assert {file.name for file in Path("mlruns").rglob("*.yaml")} == {"meta.yaml"}


def fold(number: int, first: int, last: int, is_tagged: bool) -> None:
    mlflow.start_run(tags={"fold": str(number)} if is_tagged else None)
    for step in steps(first, last):
        mlflow.log_metric("loss", step, step=step)
    if last == 9:
        mlflow.end_run()


def test_a_script_that_skips_a_finished_fold_continues_the_run_of_the_other() -> None:
    attempt(1, lambda: (fold(0, 1, 9, is_tagged=True), fold(1, 1, 6, is_tagged=True)), is_killed=True)
    attempt(2, lambda: fold(1, 5, 9, is_tagged=True))
    assert logged.in_mlflow("loss") == [("FINISHED", NINE)] * 2


def test_the_next_fold_does_not_get_the_run_of_a_finished_one(capfd: pytest.CaptureFixture[str]) -> None:
    attempt(1, lambda: fold(0, 1, 9, is_tagged=False), is_killed=True)
    attempt(2, lambda: fold(1, 1, 9, is_tagged=False))
    assert logged.in_mlflow("loss") == [("FINISHED", NINE)] * 2
    assert "MLflow logs to a new run" in capfd.readouterr().err


def rows(first: int, last: int, has_steps: bool = False, padding: int = 0) -> None:
    run = wandb.init(config={"first": 1})
    if first > 1:
        run.config.first = first
    for step in steps(first, last):
        run.log({"text": "x" * padding}, step=step - 1 if has_steps else None, commit=False)
        run.log({"loss": torch.tensor(float(step))}, step=step - 1 if has_steps else None)


@pytest.mark.parametrize("has_steps", [False, True])
def test_wandb_gets_the_rows_that_its_file_lacks(has_steps: bool) -> None:
    def cut_short() -> None:
        rows(1, 6, has_steps, padding=20_000)
        path = wandb.run.settings.sync_file
        wandb.run._finish()  # which Muster does not see
        os.truncate(path, 2 * wandb_files.BLOCK_BYTES + 100)

    attempt(1, cut_short, is_killed=True)
    assert 0 < len(logged.in_wandb("loss")[0]) < 4
    attempt(2, lambda: rows(5, 7, has_steps), is_killed=True)
    attempt(3, lambda: rows(7, 9, has_steps))
    assert logged.in_wandb("loss") == [[(step - 1, value) for step, value in NINE]]


def test_wandb_numbers_on_after_a_script_that_closes_its_run_at_a_preemption() -> None:
    attempt(1, lambda: (rows(1, 6), wandb.finish()))
    attempt(2, lambda: rows(7, 9))
    assert logged.in_wandb("loss") == [[(step - 1, value) for step, value in NINE]]


def test_wandb_begins_another_run_if_it_refuses_the_first(capfd: pytest.CaptureFixture[str]) -> None:
    attempt(1, lambda: rows(1, 3), is_killed=True)
    (deleted,) = Path("wandb").glob("offline-run-*")
    shutil.rmtree(deleted)
    plain = wandb.init

    def init(**named: object) -> object:  # as in https://github.com/wandb/wandb/issues/4897
        if named.get("id") == deleted.name.rpartition("-")[2]:
            raise wandb.errors.CommError("was previously created and deleted")
        return plain(**named)

    with mock.patch.object(wandb, "init", init):
        attempt(2, lambda: (rows(1, 6), wandb.finish()))
        attempt(3, lambda: rows(7, 9))
    assert logged.in_wandb("loss") == [[(step - 1, value) for step, value in NINE]]
    assert capfd.readouterr().err.count("cannot continue the run") == 1
