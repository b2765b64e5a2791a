"""Stops and torn checkpoints of scripts that are restarted as a whole, in one forked rank with a fake agent."""

from __future__ import annotations

import os
import signal
import struct
import sys
import threading
import traceback
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import lightning
import pytest
import torch
from accelerate import Accelerator
from accelerate.utils import ProjectConfiguration
from call_faults import assert_calls_do_not_fault
from lightning.fabric import Fabric
from muster._agent import page, script
from muster._before_script.muster_hooks import FRAMEWORKS
from muster._frameworks import hooks
from muster._private_names import lightning as lightning_names
from muster._recovery import progress, stop
from transformers import Trainer, TrainerCallback, TrainingArguments

DATA = torch.ones(64, 2)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "runs" / "run").mkdir(parents=True)
    (tmp_path / "page").write_bytes(struct.pack("<qi", page.MAGIC, page.VERSION).ljust(page.SIZE, b"\0"))


def rank(work: Callable[[], object], generation: int = 1) -> int:
    """Returns the exit code."""
    child = os.fork()
    if child == 0:
        try:
            torch.set_num_threads(1)
            signal.alarm(60)
            os.environ.update(RANK="0", LOCAL_RANK="0", WORLD_SIZE="1", LOCAL_WORLD_SIZE="1", MUSTER_GENERATION=str(generation))
            link = SimpleNamespace(send=lambda *_, **__: None)
            script._script = SimpleNamespace(link=link, welcome={"controlPage": "page"}, generation=generation, listen=id, checks={})
            stop.SIGNAL_SECONDS = 0.01
            for name in FRAMEWORKS.keys() & sys.modules.keys():
                hooks.imported(FRAMEWORKS[name], sys.modules[name], 25, os.path.abspath("runs/run"))
            for name in ("RANK", "LOCAL_RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE"):
                del os.environ[name]  # the frameworks make no group
            work()
            os._exit(0)
        except SystemExit as exit:
            os._exit(int(exit.code or 0))
        finally:
            traceback.print_exc()
            os._exit(1)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def tell(kind: str) -> None:
    """Stops the rank as the agent does: by a message, which another thread reads, and by the signal."""
    reader = threading.Thread(target=stop._stop._on_command, args=(kind,))
    reader.start()
    reader.join()
    signal.raise_signal(signal.SIGTERM)


class Counter:
    step = 0

    def state_dict(self) -> dict[str, int]:
        return {"step": self.step}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.step = state["step"]


def accelerate_loop(told: str, counts: bool = False) -> None:
    accelerator = Accelerator(cpu=True, project_config=ProjectConfiguration("out", automatic_checkpoint_naming=True))
    model, counter = torch.nn.Linear(2, 1), Counter()
    model, optimizer, loader = accelerator.prepare(model, torch.optim.SGD(model.parameters(), 0.1), torch.utils.data.DataLoader(DATA))
    accelerator.register_for_checkpointing(counter if counts else torch.optim.lr_scheduler.StepLR(optimizer, 1))
    for batch in loader:
        accelerator.backward(model(batch).sum())
        optimizer.step()
        if counter.step == 6:
            tell(told)
        counter.step += 1


def test_accelerate_is_saved_at_a_stop_if_the_checkpoint_holds_the_position(capfd: pytest.CaptureFixture[str]) -> None:
    assert rank(lambda: accelerate_loop("halt", counts=True)) == 143
    assert torch.load("out/checkpoints/checkpoint_0/custom_checkpoint_0.pkl") == {"step": 7}
    assert "stopped after step 7, which is saved in out/checkpoints/checkpoint_0" in capfd.readouterr().err


def test_else_the_stop_says_that_nothing_is_saved(capfd: pytest.CaptureFixture[str]) -> None:
    assert rank(lambda: accelerate_loop("halt")) == 143
    assert not Path("out/checkpoints").exists()
    assert "stopping without a checkpoint of this step: the script saves its own" in capfd.readouterr().err


def test_a_restart_ends_the_rank_at_once() -> None:
    assert rank(lambda: accelerate_loop("revoke", counts=True)) == 143
    assert not Path("out/checkpoints").exists()


def test_a_handler_of_the_script_runs_after_the_save() -> None:
    def work() -> None:
        signal.signal(signal.SIGTERM, lambda *_: os._exit(7))
        accelerate_loop("halt", counts=True)

    assert rank(work) == 7
    assert torch.load("out/checkpoints/checkpoint_0/custom_checkpoint_0.pkl") == {"step": 7}


def test_a_handler_of_the_script_does_not_wait_for_a_step_that_takes_long() -> None:
    class Stalls(TrainerCallback):
        def on_step_begin(self, *_: object, **__: object) -> None:
            hooks.rank.this().stop_seconds = 0.1
            tell("halt")
            threading.Event().wait()

    def work() -> None:
        signal.signal(signal.SIGTERM, lambda *_: os._exit(7))
        trainer(Stalls()).train()

    assert rank(work) == 7


def test_a_torn_state_of_accelerate_is_not_loaded() -> None:
    def work() -> None:
        accelerator, counter = Accelerator(cpu=True), Counter()
        accelerator.register_for_checkpointing(counter)
        accelerator.save_state("out/step_1")
        counter.state_dict = lambda: os._exit(9)
        accelerator.save_state("out/step_2")

    assert (rank(work), sorted(os.listdir("out"))) == (9, ["step_1", "step_2"])
    assert (rank(int, 2), os.listdir("out")) == (0, ["step_1"])


def test_fabric_stops_after_its_next_save_and_counts_on_from_it(capfd: pytest.CaptureFixture[str]) -> None:
    def work() -> None:
        fabric, model = Fabric(accelerator="cpu"), torch.nn.Linear(2, 1)
        model, optimizer = fabric.setup(model, torch.optim.SGD(model.parameters(), 0.1))
        if Path("out/last.ckpt").exists():
            fabric.load("out/last.ckpt", {"model": model})
        for step in range(1, 100):
            fabric.backward(model(DATA).sum())
            optimizer.step()
            if step == 7:
                tell("halt")
            if step % 5 == 0:
                fabric.save("out/last.ckpt", {"model": model})

    assert (rank(work), rank(work, 2)) == (143, 143)
    said = capfd.readouterr().err
    assert "stopped after step 10, which the script has saved" in said
    assert "stopped after step 20, which the script has saved" in said


@pytest.mark.parametrize(("framework", "divisor"), [("fabric", 2), ("fabric", 0), ("accelerate", 2), ("accelerate", 0)])
def test_the_loss_of_a_step_is_that_of_all_its_micro_batches(framework: str, divisor: int) -> None:
    def work() -> None:
        model, shown = torch.nn.Linear(2, 1), []
        optimizer = torch.optim.SGD(model.parameters(), 0.1)
        if framework == "fabric":
            owner = Fabric(accelerator="cpu")
            model, optimizer = owner.setup(model, optimizer)
        else:
            owner = Accelerator(cpu=True, gradient_accumulation_steps=1 if divisor else 2)
            model, optimizer = owner.prepare(model, optimizer)
        progress.Progress.step = lambda self, number, loss, *_: shown.append(loss)
        for step in range(2):
            for value in (step + 1, step + 3):
                loss = model(DATA).sum() * 0 + value
                owner.backward(loss / divisor if divisor else loss)
            optimizer.step()
        assert shown == [2, 3]

    assert rank(work) == 0


class Net(torch.nn.Linear):
    def forward(self, x: torch.Tensor, labels: torch.Tensor) -> dict[str, torch.Tensor]:
        return {"loss": (super().forward(x) - labels).square().mean()}


def trainer(*callbacks: TrainerCallback, **options: object) -> Trainer:
    data = [{"x": x, "labels": x[:1]} for x in DATA]
    args = TrainingArguments("out", max_steps=6, use_cpu=True, disable_tqdm=True, report_to="none", **options)
    return Trainer(Net(2, 1), args, train_dataset=data, eval_dataset=data, callbacks=list(callbacks))


def test_trainer_does_not_finish_an_evaluation_before_it_stops() -> None:
    class Stops(TrainerCallback):
        def on_prediction_step(self, *_: object, **__: object) -> None:
            tell("halt")

        def on_evaluate(self, *_: object, **__: object) -> None:
            os._exit(7)

    assert rank(lambda: trainer(Stops(), eval_strategy="steps", eval_steps=3).train()) == 143
    assert Path("out/checkpoint-3/trainer_state.json").exists()


def test_trainer_resumes_from_this_run_only_and_not_from_its_last_step(capfd: pytest.CaptureFixture[str]) -> None:
    assert rank(lambda: trainer(save_steps=2).train()) == 0
    assert rank(lambda: os._exit(trainer(save_steps=2).train().global_step), 2) == 6
    assert "checkpoint-4, the newest checkpoint of this run" in capfd.readouterr().err
    os.remove("runs/run/restart/checkpoints.jsonl")
    assert rank(lambda: trainer(save_steps=2).train(), 3) == 0
    assert "training begins again at step 0 and has lost 6 steps" in capfd.readouterr().err


def test_trainer_goes_on_when_the_checkpoint_that_it_began_from_is_rotated_away(capfd: pytest.CaptureFixture[str]) -> None:
    assert rank(lambda: trainer(save_steps=2).train()) == 0
    assert rank(lambda: trainer().train("out/checkpoint-1"), 2) == 0
    assert "checkpoint-4, the newest checkpoint of this run" in capfd.readouterr().err


@pytest.mark.parametrize("resume", [True, "out/checkpoint-5"])
def test_trainer_passes_over_a_torn_folder_that_no_log_has(resume: object, capfd: pytest.CaptureFixture[str]) -> None:
    assert rank(lambda: trainer(save_steps=4).train()) == 0
    os.rename("out/checkpoint-6", "out/checkpoint-5")
    os.truncate("out/checkpoint-5/trainer_state.json", 10)
    assert rank(lambda: trainer().train(resume)) == 0
    assert Path(".out.torn/checkpoint-5.torn").exists()
    assert "training resumes after step 4" in capfd.readouterr().err


class Fitted(lightning.LightningModule):
    def __init__(self, halts_in: int) -> None:
        super().__init__()
        self.layer, self.halts_in = torch.nn.Linear(2, 1), halts_in

    def training_step(self, batch: torch.Tensor) -> torch.Tensor:
        if self.global_step + 1 == self.halts_in:
            tell("halt")
        return self.layer(batch).sum()

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.SGD(self.parameters(), 0.1)


@pytest.mark.parametrize("renamed", [False, True])
def test_lightning_is_saved_at_a_stop_and_resumes_also_without_private_names(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, renamed: bool
) -> None:
    def fit(halts_in: int) -> None:
        saver = lightning.pytorch.callbacks.ModelCheckpoint("out", save_last=True)
        trainer = lightning.Trainer(accelerator="cpu", max_epochs=1, callbacks=[saver], logger=False, enable_progress_bar=False)
        trainer.fit(Fitted(halts_in), torch.utils.data.DataLoader(DATA), ckpt_path="last")

    for table in (lightning_names.POSITION, lightning_names.SAVE_AT_STOP) if renamed else ():
        monkeypatch.setitem(table, "trainer.trainer:Trainer", ("_gone",))
    assert (rank(lambda: fit(3)), rank(lambda: fit(5), 2)) == (143, 143)
    errors = capfd.readouterr().err
    assert f"stopped after step 5, which is saved in {os.path.abspath('out/last-5.ckpt' if renamed else 'out/last.ckpt')}" in errors
    assert ("has no Trainer._gone" in errors, "skipped the 3 batches" in errors) == (renamed, not renamed)


def test_calls_at_any_depth_of_trainer_and_lightning_do_not_fault() -> None:
    class InTrainer(TrainerCallback):
        def on_step_end(self, *_: object, **__: object) -> None:
            assert_calls_do_not_fault()
            os._exit(7)

    class InLightning(Fitted):
        on_train_batch_end = InTrainer.on_step_end

    def fit() -> None:
        lightning.Trainer(accelerator="cpu", max_epochs=1, logger=False).fit(InLightning(0), torch.utils.data.DataLoader(DATA))

    assert (rank(lambda: trainer(InTrainer()).train()), rank(fit)) == (7, 7)


def test_fabric_without_a_private_name_trains_and_says_what_is_lacking(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def work() -> None:
        fabric, model = Fabric(accelerator="cpu"), torch.nn.Linear(2, 1)
        model, optimizer = fabric.setup(model, torch.optim.SGD(model.parameters(), 0.1))
        for _ in range(2):
            fabric.backward(model(DATA).sum())
            optimizer.step()

    monkeypatch.delattr(lightning.fabric.wrappers, "_FabricOptimizer")
    assert rank(work) == 0
    (line,) = [line for line in capfd.readouterr().err.splitlines() if line.startswith("muster:")]
    assert "steps are not shown" in line and "has no _FabricOptimizer" in line
