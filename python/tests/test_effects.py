"""A prelude's effects outside its process happen once, although later processes run the prelude again."""

import contextlib
import importlib
import logging
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import torch
from muster._agent import watch
from muster._frameworks.rewritten.inventory import Inventory
from muster._launch import blocked
from muster._launch.effects import NEEDS_EFFECTS, Effects, edited_sources
from muster._launch.footprint import HOOKS_VARIABLE
from muster._launch.host import HostNotes
from muster._launch.prelude import _seed_generators
from muster._launch.roll_call import RollCall
from muster._launch.sources import Sources
from muster._launch.spare import OutsideGuard
from muster._objects import late_changes
from muster._recovery import levels, own_errors
from muster._state import perrank, validation
from muster._tensors import coalescing


@pytest.fixture
def host(tmp_path, monkeypatch):
    for name in ("host", "work"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "work")
    return HostNotes(tmp_path / "host" / "n0.sock")


@contextlib.contextmanager
def prelude(host, resumes=False, is_spare=False, lines=None, size=2, generation=None, step=0, edited=b""):
    def give_up(reason):
        raise InterruptedError(reason)

    say = [].append if lines is None else lines.append
    effects = Effects(host, None, generation or time.monotonic_ns(), size, resumes or is_spare, say, step=step, edited=edited)
    guard = OutsideGuard(give_up) if is_spare else None
    try:
        yield effects
    finally:
        if guard:
            guard.end()
        effects.end()
        effects.sources.end()


def tree():
    return {str(path): path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def remove_each():
    for path in Path("out").glob("*"):
        os.remove(path)


CLEARINGS = {
    "rmtree": lambda: shutil.rmtree("out", ignore_errors=True),
    "shell": lambda: os.system("rm -rf out"),
    "subprocess": lambda: subprocess.check_call(["rm", "-rf", "out"]),
    "each file": remove_each,
    "moved aside": lambda: os.path.isdir("out") and os.rename("out", "out.old"),
}


@pytest.mark.parametrize("is_spare", [False, True])
@pytest.mark.parametrize("clearing", CLEARINGS)
def test_a_later_process_leaves_the_output_as_it_is_and_then_appends(host, clearing, is_spare):
    def script():
        CLEARINGS[clearing]()
        os.makedirs("out", exist_ok=clearing == "each file")
        Path("out/settings.json").write_text(str(os.urandom(8)))
        torch.save(torch.rand(1), "out/last.pt")
        log = open("out/losses.csv", "w")  # noqa: SIM115
        log.write("step,loss\n")
        return log, logging.FileHandler("out/log", "w"), Path("out/settings.json").read_text(), subprocess.check_output(["date", "+%N"])

    with prelude(host):
        log, handler, *first = script()
    with log, contextlib.closing(handler):
        log.write("1,2.5\n")
        handler.stream.write("step 1\n")
    Path("out/checkpoint-1").write_text("weights")
    before = tree()

    with prelude(host, resumes=True, is_spare=is_spare):
        log, handler, *later = script()
    assert (tree(), later) == (before, first)
    with log, contextlib.closing(handler):
        log.write("2,2.4\n")
        handler.stream.write("step 2\n")
    assert (Path("out/losses.csv").read_text(), Path("out/log").read_text()) == ("step,loss\n1,2.5\n2,2.4\n", "step 1\nstep 2\n")


@pytest.mark.parametrize(
    ("effect", "named"),
    [
        (lambda: os.makedirs("runs/12-00-01"), "create .*runs"),
        (lambda: torch.save(1, "initial.pt"), "create .*initial.pt"),
        (lambda: os.open("metrics.csv", os.O_WRONLY | os.O_TRUNC), "change .*metrics.csv"),
        (lambda: os.truncate("metrics.csv", 0), "change .*metrics.csv"),
        (lambda: subprocess.Popen(["rm", "metrics.csv"]), "run .*rm"),
        (lambda: os.system("rm metrics.csv"), "run .*rm metrics.csv"),
    ],
)
def test_a_spare_gives_up_before_any_other_effect(host, effect, named):
    with prelude(host):
        Path("metrics.csv").write_text("1")
    with prelude(host, is_spare=True):
        with tempfile.TemporaryDirectory() as own:
            for text in "ab":
                Path(own, "scratch").write_text(text)
        with open("metrics.csv", "a") as file:
            file.write("2")
        with pytest.raises(InterruptedError, match=named):
            effect()
    assert tree() == {"metrics.csv": b"1"}


def test_a_new_start_has_all_effects_and_so_has_a_file_for_passing_results(host):
    def script():
        read = []
        for text in "ab":
            Path("passing").write_text(text)
            read.append(Path("passing").read_text())
        return read

    Path("settings").write_text("old")
    with prelude(host, resumes=True):
        Path("settings").write_text("new")
    assert Path("settings").read_text() == "new"
    with prelude(host):
        script()
    with prelude(host, resumes=True):
        assert script() == ["a", "b"]


def test_a_script_that_fails_without_an_effect_has_it_in_the_next_process(host):
    def script():
        os.system("touch archive")
        os.remove("archive")

    with prelude(host):
        script()
    with prelude(host, resumes=True) as effects:
        with pytest.raises(FileNotFoundError):
            script()
        assert effects.may_have_caused_failure()
    with prelude(host, resumes=True) as effects:
        script()
        assert not effects.may_have_caused_failure()


@pytest.mark.parametrize("clear", [lambda: Path("rows").write_text(""), lambda: Path("rows").unlink(True), lambda: os.system("rm -f rows")])
def test_data_that_is_built_by_appending_is_not_doubled(host, clear):
    for resumes in (False, True):
        with prelude(host, resumes):
            clear()
            with open("rows", "a") as file:
                file.write("row\n")
            assert Path("rows").read_text() == "row\n"


def test_tensors_that_pass_through_one_file_are_read_back(host):
    for resumes in (False, True):
        with prelude(host, resumes):
            for number in range(2):
                torch.save(number, "passing.pt")
                assert torch.load("passing.pt") == number


def test_at_another_world_size_each_rank_writes_its_files_again_and_runs_the_same_code(host):
    for generation, size in enumerate((3, 2, 2, 3), 1):
        for rank in range(size):
            with prelude(host, resumes=generation > 1, size=size, generation=generation) as effects:
                Path(f"shard-{rank}").write_text(str(list(range(rank, 6, size))))
                assert Path(f"shard-{rank}").read_text() == str(list(range(rank, 6, size)))
                assert (effects.start.repeats, effects.start.skips) == (generation > 1, generation == 3)


def test_a_prelude_with_effects_clears_only_what_preludes_have_written(host, tmp_path, monkeypatch):
    monkeypatch.setenv(HOOKS_VARIABLE, f"25:{tmp_path}")
    now = [time.time()]
    monkeypatch.setattr(time, "time", lambda: now[0])

    def write(name):
        Path(name).parent.mkdir(exist_ok=True)
        with open(name, "a") as file:
            file.write("x")
        os.utime(name, (now[0] + 10, now[0] + 10))
        now[0] += 20

    trained = []
    for generation, size in enumerate((3, 2, 4, 1), 1):
        with prelude(host, resumes=generation > 1, size=size, generation=generation, step=len(trained)) as effects:
            effects.trained.prelude_begins()
            if os.path.exists("out"):
                shutil.rmtree("out")
            os.makedirs("out")
            shards = [f"out/shards/{rank}" for rank in range(size)]
            for name in shards:
                write(name)
            assert tree() == dict.fromkeys([*shards, *trained], b"x")
            if size == 4:  # this prelude is cut short
                continue
            effects.trained.prelude_ends(stores=True)
        trained.append(f"out/checkpoint-{generation}/weights")
        write(trained[-1])
    with prelude(host):
        shutil.rmtree("out")
    assert not os.path.exists("out")


def test_all_ranks_of_a_resumed_run_have_their_effects(host):
    for rank in range(2):
        with prelude(host, resumes=True, generation=7):
            Path("written-by").write_text(str(rank))
            assert Path("written-by").read_text() == str(rank)


def test_a_second_output_folder_is_named(host):
    lines = []
    for name, resumes in (("runs-1", False), ("runs-2", True)):
        with prelude(host, resumes, lines=lines):
            os.makedirs(f"{name}/logs")
    assert lines == [f"a new process has made the folder {os.getcwd()}/runs-2, so the run's output may be in two places"]


def test_a_later_process_imports_a_module_as_it_was(host, monkeypatch):
    monkeypatch.syspath_prepend(os.getcwd())
    lines, penalties = [], []
    for text, resumes in (("0.0", False), ("50.0", True), ("500.0", False)):
        Path("edited_loss.py").write_text(f"PENALTY = {text}\n")
        importlib.invalidate_caches()
        with prelude(host, resumes, lines=lines):
            penalties.append(importlib.import_module("edited_loss").PENALTY)
        del sys.modules["edited_loss"]
    assert penalties == [0.0, 0.0, 500.0]
    assert len(lines) == 1 and "edited_loss.py has changed since the run began" in lines[0]


def test_a_new_host_gets_large_sources_as_they_were(host, tmp_path):
    source = f"WEIGHTS = {os.urandom(1 << 20).hex()!r}".encode()
    Path("large.py").write_bytes(source)
    with prelude(host) as effects:
        effects.sources.read("large.py")
        packed = effects.sources.packed()
    Path("large.py").write_text("WEIGHTS = None")
    (tmp_path / "new").mkdir()
    sources = Sources(HostNotes(tmp_path / "new" / "n1.sock"), True, packed, [].append)
    sources.end()
    assert len(sources.read("large.py")) == len(source)


def sources_of_rerun(hosts, generation, size):
    """Returns what the first rank of each host reads when all ranks run the script again."""
    store, read = torch.distributed.HashStore(), []
    rolls = [RollCall(store, {"worldSize": len(hosts)}, lambda seconds: False) for _ in hosts]
    with ThreadPoolExecutor(len(hosts)) as pool:
        shared = list(pool.map(lambda roll, host: roll.share("sources", edited_sources(host, generation, size)), rolls, hosts))
    for host, edited in zip(hosts, shared):
        with prelude(host, resumes=True, size=size, generation=generation, edited=edited) as effects:
            read.append((effects.sources.read(os.path.abspath("loss.py")).decode(), Path("config.yaml").read_text()))
    return read


@pytest.fixture
def hosts(host, tmp_path):
    """A host that has begun the run with files that say "first", and a new host."""
    for name in ("loss.py", "config.yaml"):
        Path(name).write_text("first")
    sources_of_rerun([host], 1, 2)
    (tmp_path / "new").mkdir()
    return [host, HostNotes(tmp_path / "new" / "n1.sock")]


@pytest.mark.parametrize("size, settings", [(2, "first"), (4, "edited")])
def test_all_ranks_read_the_same_sources_when_they_rerun_the_script_with_a_new_host(hosts, size, settings):
    for name in ("loss.py", "config.yaml"):
        Path(name).write_text("edited")
    assert sources_of_rerun(hosts, 2, size) == [("first", settings)] * 2
    assert sources_of_rerun(hosts[1:], 3, size) == [("first", settings)]


def test_a_host_offers_no_file_that_is_unchanged_or_gone_or_that_the_script_rewrites(hosts):
    assert not edited_sources(hosts[0], 2, 2)
    os.remove("loss.py")
    Path("config.yaml").write_text("edited")
    hosts[0].note(f"rewritten {os.path.abspath('config.yaml')}")
    assert not edited_sources(hosts[0], 2, 2)


def test_a_host_whose_script_needs_its_effects_takes_no_former_configuration(hosts):
    Path("config.yaml").write_text("edited")
    hosts[1].note(NEEDS_EFFECTS)
    assert sources_of_rerun(hosts, 2, 2)[1] == ("first", "edited")


def test_a_later_process_reads_a_configuration_file_as_it_was(host):
    lines, read = [], []
    for text, resumes in (("penalty: 0", False), ("penalty: 5", True), ("penalty: 6", False)):
        Path("config.yaml").write_text(text)
        with prelude(host, resumes, lines=lines), open("config.yaml", encoding="utf-8") as file:
            read.append((file.name, file.read()))
    assert read == [("config.yaml", f"penalty: {number}") for number in (0, 0, 6)]
    assert len(lines) == 1 and "config.yaml has changed since the run began" in lines[0]


def test_numpy_draws_the_same_numbers_and_gives_datasets_a_seed_of_the_run():
    numpy = pytest.importorskip("numpy")
    words = set()
    for rank in range(2):
        seed = _seed_generators(rank)
        words.add(int(numpy.random.get_state()[1][0]))
        assert numpy.random.rand(700).tolist() == numpy.random.RandomState([seed >> 32, seed & 0xFFFFFFFF]).rand(700).tolist()
    assert len(words) == 2


def test_a_prelude_that_waits_alone_is_named_with_its_stack(monkeypatch):
    monkeypatch.setattr(blocked, "IDLE_SECONDS", 0.2)
    monkeypatch.setattr(blocked, "LOOK_SECONDS", 0.05)
    reasons, found = [], threading.Event()

    def wait_for_rank_zero():
        assert found.wait(120)

    blocked.BlockedWatch(0, lambda reason: (reasons.append(reason), found.set()))
    wait_for_rank_zero()
    assert "wait_for_rank_zero (test_effects.py:" in reasons[0]


@pytest.mark.parametrize("wait", [lambda fifo: os.system(f"cat {fifo}"), lambda fifo: subprocess.run(["cat", fifo], capture_output=True, check=True)])
def test_a_rank_that_waits_for_a_child_process_makes_progress(tmp_path, wait):
    class Page:
        in_tail, count = False, 0
        step = seen = staticmethod(lambda *_: 0)

        def progressed(self):
            self.count += 1

    os.mkfifo(tmp_path / "fifo")
    thread, page = threading.Thread(target=wait, args=(tmp_path / "fifo",)), Page()
    thread.start()
    with open(tmp_path / "fifo", "w"):
        phases = watch.PhaseWatch(page, thread.ident, thread.native_id)
        for _ in range(1200):
            phases.look()
            thread.join(0.05 * (page.count < 20))
    thread.join()
    assert page.count >= 20


def raised(call):
    with pytest.raises(Exception) as caught:
        call()
    return caught.value


class Odd(torch.nn.Module):
    def __getattr__(self, name):
        raise KeyError(name)

    def state_dict(self):
        return 1 / 0


def test_an_error_is_musters_unless_the_script_has_raised_it_or_muster_has_meant_to():
    assert own_errors.place_of_own(raised(lambda: late_changes.between(None, {}))).startswith("_objects/late_changes.py:")
    assert own_errors.place_of_own(raised(lambda: validation.class_of(Odd()))).startswith("_state/validation.py:")
    assert own_errors.place_of_own(raised(lambda: perrank.later("model", Odd()))) is None
    assert own_errors.place_of_own(raised(lambda: perrank.sort({"model": Odd()}, False)).__cause__) is None
    assert own_errors.place_of_own(raised(lambda: 1 / 0)) is None


def test_an_error_in_a_method_that_only_muster_calls_is_musters():
    class Sealed(torch.nn.Module):
        def state_dict(self):
            raise KeyError("state_dict")

    class Key:
        def __repr__(self):
            raise KeyError("repr")

    assert own_errors.place_of_own(raised(lambda: Inventory(()).add("model", Sealed()))).startswith("_frameworks/rewritten/inventory.py:")
    assert own_errors.place_of_own(raised(lambda: Inventory(()).add("config", {Key(): []}))).startswith("_objects/whole.py:")


def test_an_operator_that_a_tensor_lacks_is_musters_error_if_only_muster_calls_it():
    class Narrow(torch.Tensor):
        @classmethod
        def __torch_function__(cls, *_, **__):
            raise NotImplementedError("available for these backends: [CPU, CUDA]")

    narrow, expanded = torch.ones(2).as_subclass(Narrow), torch.ones(1).expand(2)
    assert own_errors.place_of_own(raised(lambda: coalescing.join_into(torch.ones(2), [narrow]))).startswith("_tensors/coalescing.py:")
    assert own_errors.place_of_own(raised(lambda: coalescing.split_into([expanded], torch.ones(2)))).startswith("_tensors/coalescing.py:")
    assert own_errors.place_of_own(raised(lambda: narrow + 1)) is None


def test_a_recovery_is_blamed_only_for_an_error_that_came_with_it_and_recurs():
    first = levels.ScriptError(2, 7, follows_recovery=True)
    assert levels.blames_recovery(first._replace(generation=3), first)
    assert not levels.blames_recovery(first, first)
    assert not levels.blames_recovery(first._replace(generation=3), first._replace(follows_recovery=False))


@pytest.mark.parametrize(
    ("setback", "former", "level"),
    [
        ((3, 40), None, "FROM_MEMORY"),
        ((3, 40), (3, 40), "FROM_MEMORY"),  # of another rank in the same group
        ((5, 41), (3, 40), "FROM_MEMORY"),
        ((5, 40), (3, 40), "OWN_CHECKPOINT"),
        ((1, 0), None, "OWN_CHECKPOINT"),
    ],
)
def test_a_setback_costs_one_level(setback, former, level):
    counted = levels.counted(*setback, "one", former and levels.Setback(*former, "another"))
    assert levels.after(counted, is_as_whole=False, can_restart_as_whole=True).name == level


def levels_after(generations, reasons, can_restart_as_whole):
    """The levels after setbacks that all happen at step 40."""
    found, setback = [], None
    for generation, reason in zip(generations, reasons):
        setback = levels.counted(generation, 40, reason, setback)
        level = levels.after(setback, "OWN_CHECKPOINT" in found, can_restart_as_whole)
        found.append(level and level.name)
    return found


def test_setbacks_reach_the_last_level_and_then_end():
    assert levels_after(range(1, 10), "a" * 9, True) == ["FROM_MEMORY", *["OWN_CHECKPOINT"] * 7, None]


def test_without_a_lower_level_the_same_error_gets_one_new_process():
    assert levels_after([1, 2, 3], "abb", False) == ["FROM_MEMORY", "FROM_MEMORY", None]


def test_an_error_in_a_spare_gives_up_no_state():
    assert levels_after([0, 0, 0], "abb", True) == ["FROM_MEMORY", "FROM_MEMORY", None]
