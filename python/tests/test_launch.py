"""What Muster finds out about the part of an unchanged script before its training."""

from __future__ import annotations

import json
import os
import runpy
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

import pytest
import torch
import torch.distributed as dist
from muster._groups.spread import gather
from muster._launch import first_training
from muster._launch.collectives import Recorder, Replayer
from muster._launch.host import HostNotes
from muster._launch.program import Program
from muster._launch.rank_reads import RankReads
from muster._launch.record import Outcome, Place, Record, Tie
from muster._launch.spare import OutsideGuard
from muster._patching import Patches
from muster._recovery.output_folder import OutputFolder
from muster._state.digest import digest
from processes import ranks
from torch.utils.data import Subset, TensorDataset

PYTHON = Path(__file__).resolve().parents[1]


class Arguments:
    def __init__(self) -> None:
        self.process_index = 1

    @property
    def should_log(self) -> bool:
        return False


@pytest.mark.skipif(sys.version_info < (3, 11), reason="older Pythons tell only the line of a read")
@pytest.mark.parametrize(
    ("code", "ties"),
    [
        ('logger.warning(\n    f"rank {args.process_index}" + f" of {os.environ[\'WORLD_SIZE\']}"\n)', []),
        ("if args.should_log:\n    print(1)\n    os.makedirs('.', exist_ok=True)", []),
        ("everything = dict(os.environ), os.environ.copy(), 'RANK' in os.environ", []),
        ("distributed = int(os.environ.get('RANK', -1)) != -1 and int(os.environ['WORLD_SIZE']) > 1", []),
        ("def rank():\n    return int(os.getenv('RANK'))\nprint(rank())", []),
        ("if args.should_log:\n    tracker = 1", [Tie.MAIN]),
        ("def is_main():\n    return int(os.environ['RANK']) == 0\nif is_main():\n    tracker = 1", [Tie.MAIN]),
        ("def rank():\n    return int(os.getenv('RANK'))\nprint(rank())\nseed = 1 + rank()", [Tie.RANK]),
        ("rank = os.environ['RANK']", [Tie.RANK]),
        ("even = args.process_index % 2 == 0", [Tie.RANK]),
        ("accumulation = 8 // int(os.environ['WORLD_SIZE'])", [Tie.SIZE]),
    ],
)
def test_a_read_ties_the_script_unless_it_only_logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: str, ties: list[Tie]) -> None:
    monkeypatch.setenv("RANK", "1")
    monkeypatch.setenv("WORLD_SIZE", "2")
    (tmp_path / "train.py").write_text(f"import logging, os\nlogger = logging.getLogger()\n{code}\n")
    patches = Patches()
    reads = RankReads(patches, ())
    reads.watch(Arguments, {"process_index": Tie.RANK, "should_log": Tie.MAIN})
    try:
        runpy.run_path(str(tmp_path / "train.py"), {"args": Arguments()})
    finally:
        patches.close()
    assert list(reads.ties()) == ties
    assert "process_index" not in vars(Arguments)


def test_digests_tell_splits_and_contents_apart() -> None:
    rows = torch.arange(3000.0).reshape(1000, 3)

    def data(indices: range, features: torch.Tensor = rows) -> bytes:
        return digest(Subset(TensorDataset(features.clone()), list(indices)))

    assert data(range(500)) == data(range(500))
    assert len({data(range(500)), data(range(1, 501)), data(range(499)), data(range(500), rows + 1)}) == 4


def test_ranks_whose_inputs_differ_are_tied_to_their_places() -> None:
    outcomes = [Outcome({}, {"the training data": digest(rank)}, b"") for rank in range(2)]
    record = Record.of(1, Place(0, 0, 2, 2), outcomes, [])
    assert not record.suits_spares()
    assert record.objection(outcomes[1], Place(1, 1, 2, 2), Place(1, 1, 2, 2)) is None
    assert record.objection(outcomes[1], Place(1, 1, 2, 2), Place(0, 0, 2, 2)) == "the ranks differ in the training data"
    assert (record.difference(outcomes[1], 1), record.difference(outcomes[1], 0)) == (None, "the training data")


@pytest.mark.skipif(torch.__version__ < "2.1", reason="it has no stand-in groups")
def test_a_collective_that_cannot_be_replayed_is_noticed() -> None:
    patches = Patches()
    recorder = Recorder(patches)
    recorder.uncounted(dist.init_process_group, "gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        dist.barrier()
        dist.broadcast(torch.ones(2), 0)
        assert (recorder.ties(), [name for name, _ in recorder.results]) == ({}, ["broadcast"])
        dist.reduce(torch.ones(2), 0, async_op=True).wait()
        assert list(recorder.ties()) == [Tie.GROUP]
        assert f"(reduce) that line {sys._getframe().f_lineno - 2} of test_launch.py calls" in recorder.ties()[Tie.GROUP]
    finally:
        patches.close()
        dist.destroy_process_group()


def exchange(rank: int) -> list[object]:
    own, gathered, objects, scattered = torch.tensor([rank + 1.0]), [torch.zeros(1), torch.zeros(1)], [None, None], [None]
    summed, share, received, swapped = own.clone(), torch.zeros(1), torch.zeros(1), torch.zeros(2)
    dist.gather(own, None if rank else gathered)
    dist.gather_object(f"rank {rank}", objects if rank else None, dst=1)
    dist.reduce(summed, 1)
    dist.scatter(share, None if rank else [torch.tensor([5.0]), torch.tensor([6.0])])
    dist.scatter_object_list(scattered, ["a", "b"])
    dist.all_to_all_single(swapped, own * torch.tensor([1.0, 10.0]))
    sender = dist.recv(received) if rank else dist.send(own, 1)
    dist.all_reduce(own)
    return [torch.cat([*gathered, summed * rank, share, received, swapped, own]).tolist(), objects, scattered, sender]


@pytest.mark.skipif(torch.__version__ < "2.1", reason="it has no stand-in groups")
def test_a_new_process_gets_the_results_of_its_own_rank() -> None:
    def work(rank: int) -> None:
        with Patches() as patches:
            recorder = Recorder(patches)
            first = exchange(rank)
            assert set(recorder.ties()) == {Tie.MAIN, Tie.SIZE, Tie.RANK}
        record = Record.of(1, Place(rank, rank, 2, 2), gather(Outcome({}, {}, b"", recorder.own_results)), recorder.results)
        if rank:  # alone, so nothing can be sent
            with Patches() as patches:
                replayer = Replayer(patches, record.collectives, record.own_results[rank], lambda: None, pytest.fail)
                assert exchange(rank) == first == [[0, 0, 3, 6, 1, 10, 20, 3], ["rank 0", "rank 1"], ["b"], 0]
                replayer.finish()
        dist.barrier()

    assert ranks(2, work) == [0, 0]


def test_a_spare_gives_up_before_it_destroys_a_file_of_the_ranks(tmp_path: Path) -> None:
    def give_up(reason: str) -> NoReturn:
        raise InterruptedError(reason)

    theirs, own = tmp_path / "metrics.csv", tmp_path / "scratch"
    theirs.write_text("1")
    guard = OutsideGuard(give_up)
    try:
        for text in "ab":
            own.write_text(text)
        own.unlink()
        with pytest.raises(InterruptedError, match=r"metrics\.csv"):
            theirs.write_text("")
    finally:
        guard.end()
    assert theirs.read_text() == "1"


def test_a_line_is_news_once_per_host(tmp_path: Path) -> None:
    assert [HostNotes(tmp_path / "n0.sock").is_news(line) for line in "aab"] == [True, False, True]


@pytest.mark.parametrize("words", [["train.py"], ["-m", "project"]])
@pytest.mark.parametrize(("loop", "calls"), [("import muster\nmuster.elastic(print)", True), ("import muster\nmuster.step(1)", False)])
def test_a_call_of_elastic_is_found_in_the_users_modules(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: list[str], loop: str, calls: bool
) -> None:
    (tmp_path / "project").mkdir()
    for name, text in {"train": "import project.__main__", "project/__main__": "from . import loop", "project/loop": loop}.items():
        (tmp_path / f"{name}.py").write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    monkeypatch.setattr(sys, "argv", [])
    assert Program(words).calls_elastic() is calls


@pytest.mark.parametrize(
    ("text", "is_only"),
    [
        ("from transformers import AutoModel\nclass Trainer: ...\nresult = muster.elastic(Trainer().fit)", True),
        ("from accelerate import Accelerator\nif __name__ == '__main__':\n    muster.elastic(lambda run: Accelerator())", True),
        ("# muster run --elastic (see the README)\n'muster.elastic(train)'", False),
        ("from transformers import Trainer, TrainingArguments\nmuster.elastic(f) if own else Trainer(TrainingArguments())", False),
    ],
)
def test_a_script_that_may_not_reach_elastic_is_managed_from_its_start(tmp_path, monkeypatch, text, is_only):
    (tmp_path / "train.py").write_text(f"import muster\n{text}")
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "argv", [])
    assert Program([str(tmp_path / "train.py")]).trains_only_through_elastic() is is_only


def test_a_module_runs_as_it_does_without_the_launcher(tmp_path: Path) -> None:
    (tmp_path / "project").mkdir()
    shown = "import pickle, sys\nclass A: pass\nprint(__name__, __file__, __package__, sys.argv, sys.path[0], pickle.dumps(A()))\n1 / 0\n"
    (tmp_path / "project" / "__main__.py").write_text(shown)
    options = {"cwd": tmp_path, "env": {**os.environ, "PYTHONPATH": str(PYTHON)}, "capture_output": True, "text": True}
    commands = ([sys.executable, *via, "-m", "project", "-x"] for via in ([], ["-m", "muster._launch"]))
    plain, launched = (subprocess.run(command, check=False, **options) for command in commands)
    assert (launched.returncode, launched.stdout) == (1, plain.stdout)
    assert "ZeroDivisionError" in launched.stderr
    assert "_launch" not in launched.stderr


def test_other_inputs_and_other_libraries_of_a_first_training_are_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_FALLBACK_HOOKS", f"30:{tmp_path}")
    first, other = (Record(1, 2, 2, {}, [{"the training arguments": digest(rate)}], [], []) for rate in (0.1, 0.2))
    assert signs_of(other) == set()
    first_training.note(first)
    assert signs_of(first) == {"has_several"}
    assert signs_of(other) == {"has_several", "other_inputs"}

    monkeypatch.setattr(torch, "__version__", "9.0.0")
    assert signs_of(first) == {"has_several", "other_libraries"}
    assert signs_of(other) == {"has_several", "other_inputs", "other_libraries"}

    monkeypatch.undo()
    monkeypatch.setenv("MUSTER_FALLBACK_HOOKS", f"30:{tmp_path}")
    (tmp_path / "first-training").write_bytes(digest(first.inputs))  # as 29a0adb9 writes it
    assert signs_of(first) == {"has_several", "other_libraries"}
    assert signs_of(other) == {"has_several", "other_inputs", "other_libraries"}


def test_a_training_in_another_folder_than_the_first_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_FALLBACK_HOOKS", f"30:{tmp_path}")
    first, other = (Record(1, 2, 2, {}, [{"the training data": digest(fold)}], [], []) for fold in range(2))
    first_training.note_folder(first, OutputFolder.of("out/fold0"), has_ended=False)
    assert signs_of(other) == {"other_inputs"}
    assert signs_of(other, "out/fold1") == {"other_inputs", "other_folder"}
    assert first_training.compared(first, OutputFolder.of("out/fold1"), 1).change.endswith(f"fold1 instead of {os.getcwd()}/out/fold0")

    first_training.note_folder(first, OutputFolder.of("out/fold0"), has_ended=True)
    assert signs_of(first, "out/fold1") == {"has_ended", "other_folder"}

    first_training.note(first)
    assert signs_of(first) == {"has_ended", "has_several"}


def test_another_turn_of_a_loop_is_reported_but_no_added_loop_and_no_other_size(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_FALLBACK_HOOKS", f"30:{tmp_path}")
    two, three = (Record(1, size, size, {}, [{"the random seed": digest(rank)} for rank in range(size)], [], []) for size in (2, 3))
    first_training.note_folder(two, OutputFolder.of("out/fold0"), has_ended=True, turn="first")
    assert signs_of(two, turn="second") == {"has_ended", "other_turn"}
    assert signs_of(two, turn="first") == signs_of(two) == signs_of(three) == {"has_ended"}

    first_training.note_folder(two, OutputFolder.of("out/fold0"), has_ended=True)
    assert signs_of(two, turn="first") == {"has_ended"}


def test_only_an_edit_since_the_note_explains_other_inputs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_FALLBACK_HOOKS", f"30:{tmp_path}")
    monkeypatch.setattr(first_training.edition, "number", 1)
    record, folder = Record(1, 2, 2, {}, [{}], [], []), OutputFolder.of("out/fold0")
    first_training.note_folder(record, folder, has_ended=True)
    assert not first_training.is_edited(since_state=True)
    monkeypatch.setattr(first_training.edition, "number", 2)
    assert first_training.is_edited(since_state=False)

    (tmp_path / first_training.FOLDER).write_text(json.dumps([folder, digest(record.inputs).hex(), True]))  # as a9c69ac7 writes it
    assert signs_of(record, turn="first") == {"has_ended"}
    assert first_training.is_edited(since_state=True) and not first_training.is_edited(since_state=False)


def signs_of(record: Record, folder: str = "out/fold0", turn: str = "") -> set[str]:
    """`KinshipTest` has the master's conclusions from these signs."""
    return set(first_training.compared(record, OutputFolder.of(folder), 1, turn).signs) - {"in_place"}
