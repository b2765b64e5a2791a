"""Trainer's adapter on two ranks that are forks of this process. An exception on both stands for a kill, after which one rank
builds the script's objects again."""

from __future__ import annotations

import contextlib
import gc
import os
import random
import sys
import types
from pathlib import Path
from typing import Any
from unittest import mock

import datasets
import pytest
import torch
import transformers
from muster import Run, adapters, stateless
from muster._frameworks.trainer import checkpoints, repeated_hooks, support
from muster._frameworks.trainer.batch import Split, split
from muster._frameworks.trainer.call import TrainCall
from muster._frameworks.trainer.resuming import Resume
from muster._patching import Patches
from muster._recovery.levels import Level, reason_against
from muster._state.validation import StateError
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments, set_seed

sys.path.insert(0, str(Path(__file__).parents[1]))
from processes import ranks

ROWS = torch.randint(32, (44, 8), generator=torch.Generator().manual_seed(0))  # 3 steps of an epoch, the last one short


@pytest.fixture(autouse=True)
def without_agent(monkeypatch: pytest.MonkeyPatch) -> None:
    """`TrainedWorkTest` has the choice between Muster's state and the script's checkpoint."""
    monkeypatch.setattr("muster._frameworks.trainer.call.prefer_newer_in_place", mock.Mock())


class Killed(BaseException):
    pass


class Job:
    """kills: the point, the step, and the rank that dies there"""

    def __init__(self, rank: int, kills: list[tuple[str, int, int]]) -> None:
        stateless(self)
        self.rank, self.kills = rank, list(kills)
        self.former: Run | None = None
        self.form = {"rank": rank, "localRank": rank, "worldSize": 2, "generation": 0, "startStep": 0, "sourceRank": 0, "needState": []}
        self.lines: list[int] = []

    def reach(self, point: str, step: int) -> None:
        if self.kills and self.kills[0][:2] == (point, step):
            raise Killed

    def train(self, function: Any, *_: Any, **__: Any) -> Any:
        """Replaces `adapters.train`. Raises Killed on the rank that dies."""
        generators = torch.get_rng_state(), random.getstate()
        while True:
            torch.set_rng_state(generators[0])
            random.setstate(generators[1])
            self.form["generation"] += 1
            run = Run(dict(self.form), mock.MagicMock(folder=".", **{"over.return_value": False}), mock.MagicMock(), self.former)
            with contextlib.suppress(Killed):
                return function(run)
            dead = self.kills.pop(0)[2]
            self.form.update(startStep=run.leaves(), sourceRank=1 - dead, needState=[dead])
            self.former = None if dead == self.rank else run
            assert run.held >= 0
            torch.distributed.barrier()
            if dead == self.rank:
                raise Killed


class Points(TrainerCallback):
    """Has no state: all that it keeps is in the job."""

    def __init__(self, job: Job) -> None:
        self.job = job

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.job.reach("step", state.global_step + 1)

    def on_prediction_step(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.job.reach("evaluation", state.global_step)

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.job.reach("save", state.global_step)

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.job.reach("end", 0)

    def on_log(self, args: Any, state: Any, control: Any, logs: Any, **_: Any) -> None:
        self.job.lines += [state.global_step] if "loss" in logs else []


class Counts(TrainerCallback):
    def __init__(self, job: Job, communicates: bool) -> None:
        self.job, self.communicates, self.begun, self.epochs, self.own = job, communicates, 0, 0, []

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.begun += 1
        if self.communicates:
            torch.distributed.all_reduce(torch.ones(1))
            self.begun = 1

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.epochs += 1

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if self.communicates:
            torch.distributed.all_reduce(torch.ones(1))
            self.job.reach("callback", state.global_step)

    def on_evaluate(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self.own += [random.random()] if state.is_world_process_zero else []


class Shrinks(TrainerCallback):
    """Changes each part of the restored state at the beginning of an epoch."""

    def on_epoch_begin(self, args: Any, state: Any, control: Any, model: Any, optimizer: Any, lr_scheduler: Any, **_: Any) -> None:
        head, norm = model.lm_head.weight, model.model.norm.weight
        head.data.mul_(0.9)
        norm.data = norm.data * 0.8
        for moments in optimizer.state.values():
            moments["exp_avg"].zero_()
        optimizer.state.pop(head, None)
        lr_scheduler.step()


class Curriculum:
    """A collator that masks fewer tokens with each batch, in training and in evaluations."""

    def __init__(self) -> None:
        self.batches = self.level = 0

    def __call__(self, rows: list[dict[str, Any]]) -> dict[str, torch.Tensor]:
        self._count()
        tokens = torch.tensor([row["input_ids"] for row in rows])
        return {"input_ids": tokens.masked_fill(tokens > self.batches + self.level, 0), "labels": tokens}

    def _count(self) -> None:
        self.batches += 1
        if self.batches % 3 == 0:
            self.level += 1


class Caching:
    """A collator whose count is of no use without its cache."""

    def __init__(self) -> None:
        self.cache: dict[int, Any] = {}
        self.size = 0

    def __call__(self, rows: list[dict[str, Any]]) -> dict[str, torch.Tensor]:
        assert self.size == len(self.cache)
        self.cache[self.size] = rows
        self.size += 1
        return collate(rows)


class WithOwnFile(Trainer):
    """Its checkpoints have a file more, which Muster's state lacks."""

    def _load_optimizer_and_scheduler(self, checkpoint: str | None) -> None:
        if checkpoint:
            Path(checkpoint, "average.pt").read_bytes()


def collate(rows: list[dict[str, Any]]) -> dict[str, torch.Tensor]:
    tokens = torch.stack([torch.as_tensor(row["input_ids"]) for row in rows])
    return {"input_ids": tokens.masked_fill(torch.rand(tokens.shape) < 0.2, 0), "labels": tokens}


def llama() -> LlamaForCausalLM:
    sizes = {"hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}
    return LlamaForCausalLM(LlamaConfig(vocab_size=32, attention_dropout=0.1, **sizes))


def build(job: Job, folder: str, stream: bool = False, communicates: bool = False, init: bool = False, **arguments: Any) -> Trainer:
    set_seed(1)
    kind, further = arguments.pop("kind", Trainer), [each() for each in arguments.pop("callbacks", ())]
    collator = arguments.pop("collator", lambda: collate)()
    usual = {"max_steps": 8, "per_device_train_batch_size": 4, "gradient_accumulation_steps": 2, "logging_steps": 2, "learning_rate": 0.01}
    intervals = {"eval_strategy": "steps", "eval_steps": 2, "save_steps": 4}
    args = TrainingArguments(folder, use_cpu=True, report_to="none", disable_tqdm=True, **{**usual, **intervals, **arguments})
    data = datasets.Dataset.from_dict({"input_ids": ROWS.tolist()})
    training = data.select(range(36)).to_iterable_dataset(num_shards=2) if stream else data.select(range(40))
    model = {"model_init": llama} if init else {"model": llama()}
    callbacks = [Counts(job, communicates), *further, Points(job)]
    return kind(args=args, data_collator=collator, train_dataset=training, eval_dataset=data.select(range(8)), callbacks=callbacks, **model)


def outcome(trainer: Trainer) -> Any:
    history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
    counts = next(each for each in trainer.callback_handler.callbacks if isinstance(each, Counts))
    return history, counts.begun, counts.epochs, counts.own, [each.tolist() for each in trainer.model.parameters()], random.random()


EPOCHS = {"eval_strategy": "epoch", "save_strategy": "epoch", "logging_strategy": "epoch", "load_best_model_at_end": True}
CASES: dict[str, tuple[dict[str, Any], list[tuple[str, int, int]]]] = {
    "steps": (
        {"eval_on_start": True, "include_num_input_tokens_seen": "all"},
        [("step", 1, 0), ("step", 2, 0), ("evaluation", 2, 1), ("step", 4, 1), ("save", 4, 0), ("evaluation", 6, 0), ("end", 0, 1)],
    ),
    "epochs": (
        {**EPOCHS, "lr_scheduler_type": "reduce_lr_on_plateau", "lr_scheduler_kwargs": {"patience": 0, "threshold": 0.5}, "init": True},
        [("evaluation", 3, 0), ("step", 4, 1), ("save", 6, 1), ("evaluation", 8, 0)],
    ),
    "stream": ({"stream": True}, [("step", 2, 0), ("evaluation", 2, 1), ("step", 4, 0), ("step", 5, 1), ("evaluation", 6, 0)]),
    "collectives in callbacks": (
        {"communicates": True, "bf16": True, "gradient_checkpointing": True, "neftune_noise_alpha": 5},
        [("callback", 2, 0), ("step", 3, 1), ("callback", 6, 1)],
    ),
    "ratios and callbacks from checkpoints": (
        {"logging_steps": 0.25, "save_steps": 0.5, "restore_callback_states_from_checkpoint": True, "ignore_data_skip": True},
        [("step", 3, 0), ("step", 5, 1)],
    ),
    "a callback that changes weights": ({"callbacks": [Shrinks]}, [("step", 2, 1), ("step", 5, 0), ("evaluation", 6, 1), ("step", 8, 0)]),
    "curriculum": ({"collator": Curriculum}, [("step", 2, 0), ("evaluation", 2, 1), ("step", 4, 1), ("step", 5, 0), ("evaluation", 8, 0)]),
    "curriculum on a stream": ({"collator": Curriculum, "stream": True}, [("step", 2, 0), ("step", 3, 1), ("step", 4, 0), ("step", 6, 0)]),
    "cache with a count": ({"collator": Caching}, [("step", 3, 0), ("step", 5, 1)]),
    "subclass": ({"kind": WithOwnFile, "max_steps": 3}, [("step", 3, 1)]),
    "own checkpoint": ({"checkpoint": "calm/checkpoint-4"}, [("step", 5, 0), ("step", 6, 1), ("evaluation", 6, 0), ("step", 7, 1)]),
}


@pytest.mark.parametrize("case", CASES)
def test_trainer_ends_as_if_no_rank_had_died(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, case: str) -> None:
    monkeypatch.chdir(tmp_path)
    options, kills = CASES[case]
    options = dict(options)
    checkpoint = options.pop("checkpoint", None)

    def work(rank: int) -> None:
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE="2", LOCAL_WORLD_SIZE="2", OMP_NUM_THREADS="1")
        torch.set_num_threads(1)
        if checkpoint:
            build(Job(rank, []), "calm", **options).train()
            torch.distributed.barrier()
        calm, job = Job(rank, []), Job(rank, kills)
        trainer = build(calm, "reference", **options)
        trainer.train(checkpoint)
        expected = outcome(trainer)
        with mock.patch.multiple(adapters, train=job.train, first_world_size=lambda: 2):
            while True:
                trainer = build(job, "out", **options)
                with contextlib.suppress(Killed):
                    TrainCall(trainer, trainer.train, checkpoint).run()
                    break
        assert job.kills == []
        assert outcome(trainer) == expected
        if case == "steps":  # only a process that replaces one which died in a tail gets that tail's line again
            assert job.lines == [[2, 4, 4, 6, 6, 8], [2, 2, 4, 6, 8]][rank]

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("host_bytes", [0, 1 << 20])
def test_a_repeated_hook_is_undone_or_reported(monkeypatch: pytest.MonkeyPatch, host_bytes: int) -> None:
    monkeypatch.setattr(repeated_hooks, "HOST_BYTES_MAX", host_bytes)
    model, cannot_undo = torch.nn.BatchNorm1d(2), mock.Mock()
    optimizer = torch.optim.SGD([model.weight], lr=0.5)
    restored = {"model": model, "optimizer": optimizer, "scheduler": torch.optim.lr_scheduler.StepLR(optimizer, 1)}
    with repeated_hooks.undone(restored, cannot_undo):
        model.weight.data.neg_()
        model.running_mean = torch.ones(2)
        model.register_buffer("mask", torch.ones(2), persistent=False)
        optimizer.param_groups[0]["lr"] = 0.25
    assert (model.weight.tolist(), model.running_mean.tolist(), optimizer.param_groups[0]["lr"]) == ([1, 1], [0, 0], 0.5)
    assert hasattr(model, "mask") and not cannot_undo.called
    with repeated_hooks.undone(restored, cannot_undo):
        model.bias.data.add_(1)
    assert (model.bias.tolist(), cannot_undo.call_count) == (([0, 0], 0) if host_bytes else ([1, 1], 1))


@pytest.mark.parametrize(("world_size", "expected"), [(4, (8, 2)), (2, (8, 4)), (8, (8, 1)), (16, (4, 1)), (5, (6, 2)), (7, (4, 2))])
def test_the_global_batch_is_kept_or_shrinks_a_little(world_size: int, expected: tuple[int, int]) -> None:
    assert split(Split(8, 2), 4, world_size) == expected


def test_any_version_is_taken_and_what_it_lacks_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    assert support.lacking(transformers.trainer) is None
    assert support.lacking(types.SimpleNamespace(__version__="9.0.0", Trainer=Trainer)) is None
    with mock.patch.object(Trainer, "get_batch_samples", lambda self, batches: None):
        assert "has no Trainer.get_batch_samples" in support.lacking(transformers.trainer)

    def longer(self, tr_loss, grad_norm, model, trial, epoch, ignore_keys_for_eval, start_time, tokens, learning_rate=None):
        pass

    with mock.patch.object(Trainer, "_maybe_log_save_evaluate", longer):
        assert "has other parameters" in support.lacking(transformers.trainer)
    monkeypatch.delattr("accelerate.optimizer.patch_optimizer_step")
    assert "has no patch_optimizer_step" in support.lacking(transformers.trainer)


def test_a_trainer_that_has_not_asked_for_the_position_does_not_train(tmp_path: Path) -> None:
    plain = transformers.TrainerState.load_from_json
    with Patches() as patches:
        resume = Resume(build(Job(0, []), str(tmp_path)), patches, 3, mock.Mock())
        assert transformers.TrainerState.load_from_json(os.path.join(resume.checkpoint, "trainer_state.json")).global_step == 3
        with pytest.raises(StateError, match="does not take its position"):
            resume.begins()
        assert transformers.TrainerState.load_from_json == plain and not os.path.exists(resume.checkpoint)


def unsupported(trainer: Trainer, trial: Any) -> Any:
    return reason_against(Level.IN_PLACE, support.obstacles(trainer, trial))


def test_a_set_up_that_cannot_recover_in_place_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class OwnLoop(Trainer):
        def _inner_training_loop(self) -> None:
            pass

    trainer = build(Job(0, []), str(tmp_path))
    assert unsupported(trainer, None) is None
    assert "hyperparameter search" in unsupported(trainer, {"learning_rate": 0.1})
    assert "auto_find_batch_size" in unsupported(build(Job(0, []), str(tmp_path), auto_find_batch_size=True), None)
    assert "a training loop of its own (OwnLoop." in unsupported(OwnLoop(trainer.model, trainer.args, eval_dataset=[]), None)
    trainer.is_model_parallel = True  # as for a device map that says "cpu"
    assert unsupported(trainer, None) is None
    apart = build(Job(0, []), str(tmp_path))
    apart.is_model_parallel, apart.model = True, apart.model.to("meta")
    assert "model parallelism" in unsupported(apart, None)
    monkeypatch.setenv("WORLD_SIZE", "2")
    assert "use_cpu=True" in unsupported(trainer, None)


def test_only_what_a_killed_save_has_left_is_cleaned_up(tmp_path: Path) -> None:
    trainer, lines = build(Job(0, []), str(tmp_path / "out"), save_total_limit=2), []
    files = ["2/config.json", "4/trainer_state.json", "6/trainer_state.json", "6/.tmpAbC123"]  # killed while deleting the oldest
    for file in (tmp_path / "out" / f"checkpoint-{name}" for name in files):
        file.parent.mkdir(exist_ok=True)
        file.write_text("{}")
    checkpoints.prepare_repeat(trainer, 6)
    assert sorted(str(file.relative_to(tmp_path / "out")) for file in tmp_path.glob("out/*/*")) == [f"checkpoint-{name}" for name in files[1:3]]

    (tmp_path / "out" / "checkpoint-8").mkdir()
    checkpoints.prepare_repeat(trainer, 8)
    assert (tmp_path / "out" / "checkpoint-8").exists()
    checkpoints.set_aside_newest(trainer, lines.append)
    assert transformers.trainer_utils.get_last_checkpoint(tmp_path / "out").endswith("checkpoint-6")
    assert len(lines) == 1


def test_each_step_has_the_same_samples_when_the_group_shrinks_and_grows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    workers = {"dataloader_num_workers": 1, "dataloader_persistent_workers": True, "per_device_eval_batch_size": 4}
    monkeypatch.chdir(tmp_path)

    def made(job: Job, folder: str) -> Trainer:
        trainer = build(job, folder, **workers)
        trainer.model.model.layers[0].self_attn.attention_dropout = 0.0
        trainer.data_collator = lambda rows: dict.fromkeys(("input_ids", "labels"), torch.tensor([row["input_ids"] for row in rows]))
        return trainer

    def work(rank: int) -> None:
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE="2", LOCAL_WORLD_SIZE="2", OMP_NUM_THREADS="1")
        torch.set_num_threads(1)
        torch.multiprocessing.set_start_method("fork", force=True)  # the collator cannot be pickled
        calm, job = made(Job(rank, []), "reference"), Job(rank, [])
        calm.train()
        first, later = made(job, "out"), made(job, "out")

        def train(function: Any, groups: list[tuple[int, int]]) -> None:
            run = None
            for size, step in groups:
                if step:
                    gc.collect()  # as Muster does: a loader's worker that collected the former DDP would never return
                    torch.distributed.destroy_process_group()
                    torch.distributed.init_process_group("gloo", f"file://{tmp_path}/store{step}", rank=rank, world_size=size)
                form = {**job.form, "worldSize": size, "startStep": step, "generation": step + 1, "needState": [1] if step == 4 else []}
                run = Run(form, mock.MagicMock(folder=".", **{"over.return_value": False}), mock.MagicMock(), run)
                job.kills = {0: [("step", 2, 1)], 1: [("step", 5, 1)], 4: []}[step]
                with contextlib.suppress(Killed):
                    function(run)
                run.leaves()

        for trainer, groups in [(first, [(2, 0)]), (later, [(2, 4)])] if rank else [(first, [(2, 0), (1, 1), (2, 4)])]:
            with mock.patch.multiple(adapters, train=lambda f, *_, g=groups, **__: train(f, g), first_world_size=lambda: 2):
                TrainCall(trainer, trainer.train, None).run()
        for name in ("loss", "eval_loss"):
            losses = [[line[name] for line in each.state.log_history if name in line] for each in (trainer, calm)]
            assert losses[0] == pytest.approx(losses[1], rel=1e-5) and len(losses[0]) == 4
        torch.testing.assert_close(trainer.model.state_dict(), calm.model.state_dict(), atol=1e-4, rtol=0)

    assert ranks(2, work) == [0, 0]
