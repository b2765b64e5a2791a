"""Frameworks resume from snapshots with the result of an undisturbed run without Muster.

Ranks are forks, each on a host of its own, and a folder replaces their agents. The tests named `on_gpus` need the emulator.
"""

import gc
import json
import os
import runpy
import signal
import socket
import sys
import traceback
from pathlib import Path
from unittest import mock

import datasets  # noqa: F401 - like the other libraries, so that no rank imports it
import lightning.pytorch.trainer.trainer
import pytest
import torch
import torch._dynamo.repro.after_dynamo
import torch._inductor.compile_fx
import transformers.models.llama.modeling_llama
import transformers.trainer
from muster._agent import script
from muster._agent.fencing import FENCED
from muster._before_script.muster_hooks import ADAPTERS, _OptimizerHooks
from muster._frameworks import hooks
from muster._frameworks.lightning import snapshots as lightning_snapshots
from muster._frameworks.trainer import snapshot_files
from muster._groups.meeting import Meeting
from muster._recovery import progress, stop
from muster._snapshots import choice, store
from resumed_probe import KILLED

EVERY = 2
KILLS = (3, 5, 6, 9)  # resumes within an epoch, at its start, and at the script's own save
HANG_SECONDS = 150


class FolderChoice(choice.Choice):
    """A fake master, with one state that has never failed to load. `TrainedWorkTest` has the real rule."""

    def ask(self, facts):
        if "has_several" in facts.signs and any(each.startswith("other_") for each in facts.signs):
            return choice.Decision(choice.ANOTHER)
        is_sound = facts.step and not facts.misfit and "other_name" not in facts.signs
        if is_sound and facts.bound_world_size not in (0, int(os.environ["WORLD_SIZE"])):
            return choice.Decision(choice.OWN, "another number of ranks has saved it") if facts.own_step else choice.Decision(choice.SIZE)
        if is_sound and facts.step >= facts.own_step:
            return choice.Decision(choice.STATE, has_own=facts.own_step > 0)
        return choice.Decision(choice.OWN, "the script's own checkpoint is newer" if is_sound else "")

    def leave(self, problem):
        print(f"muster: reports {problem}", flush=True)
        os._exit(FENCED)


class FolderStore:
    def __init__(self):
        self.choice, self.foreign_step = FolderChoice(None, 0), 0
        self.meeting, self.may_stage = Meeting(), False
        self._rank, self._size = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
        self.folder = Path(f"host{self._rank}").absolute()
        self.folder.mkdir(exist_ok=True)

    def room(self, size):
        return self.folder

    def load(self, resizes_on_request=False):
        if not os.path.exists("snapshot0"):
            return None
        step, size, _ = torch.load("snapshot0")
        self.choice.newest_step = step
        ranks = [self._rank] if size == self._size else range(size)
        return store.Saved(step, size, {name: file for rank in ranks for name, file in torch.load(f"snapshot{rank}")[2].items()})

    def begins(self, step, world_sizes, reason, size=0):
        print("world sizes", list(world_sizes), flush=True)

    def is_due(self, step, is_wanted=False):
        return step % EVERY == 0

    def save(self, step, files, began_ns, last=False, doubt=None):
        joined = {name: torch.cat([piece.cpu() for piece in pieces]) for name, pieces in files.items()}
        torch.save((step, self._size, joined), f"snapshot{self._rank}")

    def skip(self, step, problem):
        print(f"muster: skips step {step}: {problem}", flush=True)

    def say(self, line):
        pass

    def bind_size(self, reason):
        pass

    def ends(self):
        pass


class Job:
    def __init__(self, folder, line, with_muster=True):
        name, *words = line.split()
        self.folder, self._argv = folder, [str(Path(__file__).with_name(f"resumed_{name}.py")), *words]
        self._with_muster, self._generation = with_muster, 0
        folder.mkdir()

    def start(self, kill_at=None, ranks=2, code=0):
        self._generation += 1
        # While this socket is bound, the kernel gives its port to no other process, and rank 0's store can still listen on it.
        reserved = socket.socket()
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("", 0))
        port = reserved.getsockname()[1]
        shared = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port, "WORLD_SIZE": ranks, "LOCAL_WORLD_SIZE": ranks, "KILL_AT": kill_at}
        gc.freeze()
        pids = [self._fork({**shared, **dict.fromkeys(("RANK", "LOCAL_RANK", "GROUP_RANK"), rank)}) for rank in range(ranks)]
        first, status = os.wait()
        if os.waitstatus_to_exitcode(status) not in (0, KILLED):
            for pid in set(pids) - {first}:
                os.kill(pid, signal.SIGKILL)
        for pid in set(pids) - {first}:
            os.waitpid(pid, 0)
        reserved.close()
        assert os.waitstatus_to_exitcode(status) == (KILLED if kill_at else code), self.output()[-3000:]
        return self

    def _fork(self, variables):
        pid, code = os.fork(), 1
        if pid:
            return pid
        try:
            signal.alarm(HANG_SECONDS)
            os.chdir(self.folder)
            os.environ.update({name: str(value) for name, value in variables.items()}, TORCHELASTIC_RUN_ID="test", OMP_NUM_THREADS="1")
            torch.set_num_threads(1)
            sys.stdout = sys.stderr = open("output", "a", buffering=1)  # noqa: SIM115
            sys.argv = self._argv
            if self._with_muster:
                self._hook()
            runpy.run_path(sys.argv[0], run_name="__main__")
            code = 0
        except BaseException:  # noqa: BLE001
            traceback.print_exc()
        finally:
            os._exit(code)

    def _hook(self):
        os.environ["MUSTER_GENERATION"] = str(self._generation)
        store.claim, stop.enter, progress.reporter = lambda owner: FolderStore(), mock.Mock(), mock.Mock()
        store.unclaimed = lambda: None
        agent = mock.Mock(generation=self._generation, welcome={"controlPage": os.path.abspath("page")})
        agent.link.send = lambda kind_of_message, text="", **_: text and print(f"muster: {kind_of_message}: {text}")
        script.connected = lambda: agent
        for module in (transformers.trainer, lightning.pytorch):
            hooks.imported(ADAPTERS[module.__name__], sys.modules[module.__name__], 25, os.getcwd())
        if self._argv[0].endswith("kinds.py"):
            globals()["__file__"] = "<tests>"  # or the loops of this module would tell one start's training from the next
            _OptimizerHooks(sys.modules["torch.optim.optimizer"], 25, os.getcwd())

    def output(self):
        return (self.folder / "output").read_text()

    def said(self):
        return "\n".join(line for line in self.output().splitlines() if "muster: " in line)

    def steps(self):
        return list(map(int, (self.folder / "steps0").read_text().split()))

    def result(self, rank=0):
        return json.loads((self.folder / f"result.{rank}").read_text())

    def checkpoints(self):
        return sorted(path.name for folder in ("out", "checkpoints") for path in (self.folder / folder).glob("*"))


def assert_resumes(folder, line, kills):
    calm, job = Job(folder / "calm", line, with_muster=False).start(), Job(folder / "killed", line)
    for kill in (*kills, None):
        job.start(kill)
    assert job.said().count("resumed from the snapshot") == len(kills), job.said()
    assert "muster: anomaly" not in job.said()
    assert len(job.steps()) <= len(calm.steps()) + EVERY * len(kills)
    for key in ("others", "losses", "weights"):
        assert [job.result(rank)[key] for rank in (0, 1)] == [calm.result(rank)[key] for rank in (0, 1)]
    assert job.checkpoints() == calm.checkpoints()
    assert not list(job.folder.glob("host*/*"))
    return job


@pytest.mark.parametrize("line", ["trainer", "trainer zero3", "loop zero2"])
def test_a_resume_is_exact_at_each_kind_of_step(tmp_path, line):
    assert_resumes(tmp_path, line, KILLS)


@pytest.mark.parametrize("words", ["zero1 workers", "zero2 offload", "stream", "qlora", "compiled", "grpo"])
def test_each_set_up_of_trainer_resumes(tmp_path, words):
    assert_resumes(tmp_path, f"trainer {words}", [9 if words == "grpo" else 7])


@pytest.mark.parametrize(
    "kind",
    [
        *("logging_generator", "loader_from_counter", "group_added_later", "loader_keeps_iterator", "iterator_made_again", "late_folder"),
        *("edited_samples", "transform_with_generator", "result_in_a_variable", "average_of_shards"),
        *("loader_with_one_pass", "iterators_made_ahead", "slices_of_a_stream", "queue_in_a_generator"),
        *("own_skip", "own_start_in_tqdm", "groups_in_a_variable"),
    ],
)
def test_each_kind_of_wrapped_loop_resumes(tmp_path, kind):
    assert_resumes(tmp_path, f"kinds {kind}", [3, 5, 7, 11])


def test_a_batch_that_a_resume_replaces_is_not_taken_for_other_data(tmp_path, monkeypatch):
    def hook(job, plain=Job._hook):
        plain(job)
        progress.reporter.return_value.by_script = False  # so redone steps are compared

    monkeypatch.setattr(Job, "_hook", hook)
    assert "augmentation" not in assert_resumes(tmp_path, "kinds fetches_after_the_update", [4, 6, 8, 12]).said()
    assert (tmp_path / "killed" / "steps-0").exists()


@pytest.mark.parametrize("line", ["trainer unsaved", "trainer zero2 unsaved", "loop zero2", "kinds late_folder", "lightning ddp"])
def test_a_guarded_state_of_fp8_resumes(tmp_path, line):
    assert_resumes(tmp_path, f"{line} fp8", [3])


@pytest.mark.parametrize("line", ["trainer", "trainer zero2", "trainer zero3"])
def test_what_a_callback_does_to_the_weights_at_a_beginning_is_done_once(tmp_path, line):
    assert_resumes(tmp_path, f"{line} initializes", [3, 9])


def test_a_large_metric_of_lightning_resumes(tmp_path):
    assert_resumes(tmp_path, "lightning ddp scores", [3])


def test_a_wrapped_loop_resumes_in_each_of_its_stages(tmp_path):
    assert_resumes(tmp_path, "kinds stages", [3, 7, 11])


def test_a_wrapped_loop_resumes_after_a_stage_that_the_script_skips(tmp_path):
    assert_resumes(tmp_path, "kinds skipped_stage", [7, 11])


def test_a_wrapped_loop_that_never_comes_to_its_saved_stage_does_not_succeed(tmp_path):
    job = Job(tmp_path / "killed", "kinds without_last_stage").start(7).start(code=FENCED)
    assert "the script has ended before the loop in which step 6 was saved" in job.said()


def test_a_wrapped_loop_with_its_own_checkpoint_gets_a_setting_that_the_user_has_changed(tmp_path, monkeypatch):
    job = Job(tmp_path / "killed", "kinds own_skip").start(3)
    monkeypatch.setenv("SCALE", "2")
    assert job.start().result()["others"] == [2]
    assert "resumed from the snapshot of step 2" in job.said()


def test_a_wrapped_loop_that_reads_a_queue_is_told_at_once_and_resumes_in_doubt(tmp_path):
    job = Job(tmp_path / "killed", "kinds bare_queue").start(3)
    assert "a resume would put the result in doubt, because the loop reads from the queue `waiting`" in job.said()
    assert "anomaly: after step 2 samples may be repeated" in job.start().said()


def test_the_stop_of_a_wrapped_loop_names_what_cannot_be_loaded(tmp_path, monkeypatch):
    job = Job(tmp_path / "stopped", "kinds unloadable")
    stop_after_three_steps(job, monkeypatch)
    assert "which is saved in a snapshot; a resume will fail until `notes` can be loaded" in job.output()


@pytest.mark.parametrize("words", ["pipeline", "zero3", "zero2 bf16"])
def test_each_engine_resumes(tmp_path, words):
    assert_resumes(tmp_path, f"loop {words}", [3, 9])


@pytest.mark.parametrize("line", ["trainer fsdp1", "trainer fsdp1 sharded", "lightning", "lightning sharded", "lightning zero2", "lightning zero3"])
def test_a_resume_is_exact_on_gpus(tmp_path, line):
    assert_resumes(tmp_path, line, [3, 9])


@pytest.mark.parametrize("line", ["trainer fsdp2 efficient", "trainer fsdp1 efficient bf16", "lightning"])
def test_each_rank_saves_only_its_shards_on_gpus(tmp_path, line):
    job = assert_resumes(tmp_path, f"{line} wide", [3])
    sizes = [sum(map(len, torch.load(job.folder / f"snapshot{rank}")[2].values())) for rank in (0, 1)]
    assert max(sizes) < 1.2 * min(sizes)


@pytest.mark.parametrize("version", ["fsdp1", "fsdp2"])
def test_the_frozen_base_is_not_among_the_shards_on_gpus(tmp_path, version):
    job = assert_resumes(tmp_path, f"trainer {version} lora wide", [3])
    assert len(torch.load(job.folder / "snapshot1")[2]["muster/shards-1.pt"]) < 2 * len(job.result(1)["weights"])


def stop_after_three_steps(job, monkeypatch):
    with monkeypatch.context() as stopping:
        stopping.setattr(stop, "reached", lambda: "3" in Path(f"steps{os.environ['RANK']}").read_text().split())
        stopping.setattr(stop, "end", lambda text: print(text) or torch.distributed.barrier() or os._exit(0))
        job.start()


def assert_stops_at_a_snapshot(folder, monkeypatch, line):
    calm, job = Job(folder / "calm", line, with_muster=False).start(), Job(folder / "stopped", line)
    stop_after_three_steps(job, monkeypatch)
    assert "stopped after step 3, which is saved in a snapshot" in job.output()
    assert job.checkpoints() == []
    assert job.start().steps() == calm.steps()
    assert [job.result(rank) for rank in (0, 1)] == [calm.result(rank) for rank in (0, 1)]


def test_a_stop_does_not_gather_zero3_for_a_script_without_checkpoints(tmp_path, monkeypatch):
    assert_stops_at_a_snapshot(tmp_path, monkeypatch, "trainer zero3 gathers unsaved")


def test_a_stop_does_not_gather_fsdp_for_a_script_without_checkpoints_on_gpus(tmp_path, monkeypatch):
    assert_stops_at_a_snapshot(tmp_path, monkeypatch, "trainer fsdp2 unsaved")


def save_as_trainer(trainer, folder):
    transformers.Trainer._save_optimizer_and_scheduler(trainer, str(folder))


def save_as_lightning(self, folder):
    with self._own_files():
        self._trainer.strategy.save_checkpoint(self._trainer._checkpoint_connector.dump_checkpoint(False), folder / "last.ckpt")


@pytest.mark.parametrize("line", ["trainer fsdp2", "trainer fsdp1", "trainer fsdp1 sharded", "lightning", "lightning sharded"])
def test_the_framework_s_own_files_in_a_snapshot_of_an_earlier_release_resume_on_gpus(tmp_path, monkeypatch, line):
    calm, job = Job(tmp_path / "calm", line, with_muster=False).start(), Job(tmp_path / "killed", line)
    with monkeypatch.context() as earlier:
        earlier.setattr(snapshot_files, "_write_shards", save_as_trainer)
        earlier.setattr(lightning_snapshots.LightningSnapshots, "_write_shards", save_as_lightning)
        job.start(3)
    assert "muster/shards-0.pt" not in torch.load(job.folder / "snapshot0")[2]
    assert "resumed from the snapshot of step 2" in job.start().said()
    assert [job.result(rank) for rank in (0, 1)] == [calm.result(rank) for rank in (0, 1)]


@pytest.mark.parametrize("stage", ["zero2", "zero3"])
def test_another_number_of_ranks_keeps_the_global_batch(tmp_path, stage):
    calm = Job(tmp_path / "calm", f"trainer {stage} steady", with_muster=False).start()
    job = Job(tmp_path / "grown", f"trainer {stage} steady").start(4).start(8, ranks=4).start(ranks=4)
    assert "world sizes [1, 2, 4, 8]" in job.output()
    assert job.steps() == [*range(1, 5), *range(3, 9), *range(7, 12)]
    assert job.result()["losses"][:-1] == pytest.approx(calm.result()["losses"][:-1], rel=1e-5)  # the last loss has the sum of one rank


def test_state_that_cannot_be_restored_skips_the_snapshots_and_the_newer_checkpoint_wins(tmp_path):
    job = Job(tmp_path / "job", "trainer generator").start(7).start()
    assert "skips step 4: a resume could not restore `Average.numbers`" in job.said()
    assert "the snapshot of step 2 is not used, because the script's own checkpoint is newer" in job.said()
    assert job.steps() == [*range(1, 8), *range(6, 12)]


def test_a_snapshot_that_the_framework_cannot_load_is_reported_and_resumes_once_it_loads(tmp_path):
    job = Job(tmp_path / "job", "trainer").start(3)
    step, size, files = torch.load(job.folder / "snapshot0")
    torch.save((step, size, {**files, "optimizer.pt": torch.zeros_like(files["optimizer.pt"])}), job.folder / "snapshot0")
    assert "reports [raised] loading step 2 has raised" in job.start(code=FENCED).said()
    torch.save((step, size, files), job.folder / "snapshot0")
    assert job.start().steps() == [1, 2, 3, *range(3, 12)]


def test_an_engine_is_freed_after_its_loop(tmp_path):
    Job(tmp_path / "calm", "loop zero2 deletes", with_muster=False).start()
    Job(tmp_path / "job", "loop zero2 deletes").start()


def test_a_loop_over_epochs_that_is_not_wrapped_starts_over_and_says_why(tmp_path):
    job = Job(tmp_path / "job", "loop zero2 unwrapped").start(7).start()
    assert "wrap the loop over epochs" in job.said()
    assert job.steps() == [*range(1, 8), *range(1, 13)]
